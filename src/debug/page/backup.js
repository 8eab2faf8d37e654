// The backup: its state at the top of the page, and on the timeline the restorable span, the lag, and the command for the selected moment.

import { byId, setAttributes, setText } from './dom.js';
import { dayAndClock, duration, iso } from './format.js';

const forShell = (word) => (/^[\w:/.%-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

function restoreCommand({ backup, cluster, node }, atMs) {
  const time = atMs === null ? '' : ` -time ${iso(atMs)}`;
  return `phalanx backup restore ${forShell(backup.url)} -cluster ${cluster.id} -data-dir restored -node-id ${forShell(node.id)}${time}`;
}

// The span reaches up to the first write that is not archived, so it also grows in an idle cluster.
function restorableSpan({ backup, as_of_ms: nowMs }) {
  if (backup.from_ms === null) return null;
  return { fromMs: backup.from_ms, untilMs: Math.max(backup.from_ms, backup.until_ms, nowMs - backup.lag_ms) };
}

function drawSpan(span, { fromMs, untilMs }) {
  const share = (atMs) => 100 * Math.min(Math.max((atMs - fromMs) / (untilMs - fromMs), 0), 1);
  const [left, right] = span ? [share(span.fromMs), share(span.untilMs)] : [0, 0];
  setAttributes(byId('backup-bar'), { x: `${left}%`, width: `${right - left}%` });
}

function summaryOf({ backup, findings, cluster, leader_id: leaderId }) {
  const finding = findings.find(({ name, over_ms: overMs }) => name === 'PhalanxBackup' && !overMs);
  if (!backup) return { word: 'off', note: 'BACKUP_URL is not set', tone: 'warn' };
  if (finding || backup.problem) return { word: 'failing', note: `lag ${duration(backup.lag_ms)}`, tone: 'bad', title: finding?.text ?? backup.problem };
  // Only a leader reads the archive, so an empty range does not mean that nothing is restorable.
  const hasQuorum = leaderId !== '' && cluster.voters_in_reach >= cluster.quorum;
  if (backup.from_ms === null && !hasQuorum) return { word: 'unknown', note: 'without a quorum', tone: 'warn' };
  if (backup.from_ms === null) return { word: 'starting', note: 'the restorable range is not known yet', tone: 'warn' };
  return { word: 'on', note: `lag ${duration(backup.lag_ms)}` };
}

function showSummary(status) {
  const { word, note, tone, title } = summaryOf(status);
  setText(byId('figure-backup'), word);
  setAttributes(byId('figure-backup'), { 'data-tone': tone, title });
  setText(byId('figure-backup-note'), note);
}

// `status` is the newest one; `stretch` is as for the lanes.
export function showBackup(status, stretch) {
  showSummary(status);
  byId('backup-off').hidden = Boolean(status.backup);
  byId('backup-on').hidden = !status.backup;
  byId('lane-backup').hidden = !status.backup;
  if (!status.backup) return;
  const { atMs } = stretch;
  const span = restorableSpan(status);
  const isRestorable = span && (atMs === null || (atMs >= span.fromMs && atMs <= span.untilMs));
  drawSpan(span, stretch);
  setText(byId('backup-span'), span
    ? `The backup restores ${dayAndClock(span.fromMs)} to ${dayAndClock(span.untilMs)}.`
    : 'This node does not know the restorable range, which it learns once the cluster has a quorum and a backup.');
  setText(byId('backup-lag'), span ? `Lag: ${duration(status.backup.lag_ms)}.` : '');
  setText(byId('backup-verified'), status.backup.verified_at_ms === null ? 'No verification is known.' : `Verified ${dayAndClock(status.backup.verified_at_ms)}.`);
  setText(byId('backup-hint'), isRestorable ? 'Restore to this time:' : `${span ? 'This time is outside the newest restorable range. ' : ''}List all ranges:`);
  setText(byId('backup-command'), isRestorable ? restoreCommand(status, atMs) : `phalanx backup list ${forShell(status.backup.url)}`);
}
