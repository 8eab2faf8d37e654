// What is wrong, the worst first: as the nodes judge it (src/findings), and who is away.

// A node judges once something has lasted; that somebody is away shows at once, and in the past.
function awayFrom({ nodes, viewer }, known) {
  return nodes.filter((node) => !node.isUp && !known.some(({ about }) => about === node.id))
    .map(({ id, link, peer }) => ({
      severity: 'warning',
      about: id,
      figure: 'age_ms',
      section: 'peers',
      for_ms: link === 'lost' ? peer?.last_contact_ms ?? null : null,
      text: link === 'silent' ? `${id} is connected but not reporting` : `${id} is unreachable from ${viewer.id}`,
    }));
}

// The leader's sentence on the quorum arrives later than this node's own count, which the page shows beside it.
function contradictsCount({ name }, { cluster, leader_id: leaderId }) {
  const isQuorumLost = !leaderId && cluster.voters_in_reach < cluster.quorum;
  return name === 'PhalanxNoFailureLeft' && (cluster.failures_left > 0 || isQuorumLost);
}

// What is over stays with the nodes for a while.
export function findingsOf(model) {
  const known = (model.status.findings ?? []).filter((finding) => !finding.over_ms && !contradictsCount(finding, model.status));
  return [...known, ...awayFrom(model, known)];
}

// ---- Since when

const ownStartOf = (finding, atMs) => finding.from_ms ?? (Number.isFinite(finding.for_ms) ? atMs - finding.for_ms : null);

function earliestOf(...times) {
  const known = times.filter(Number.isFinite);
  return known.length > 0 ? Math.min(...known) : null;
}

const ABSENCE = 'PhalanxVoterAway';

// Its text says how long it lasted, more exactly than the page would.
export const isFailover = ({ name }) => name === 'Failover';

// The finding's time as all members tell it. The page's own findings are absences, and have no name.
export function alertOf({ name = ABSENCE, about }, { alerts, atMs }) {
  return alerts.find((alert) => alert.name === name && alert.about === about && alert.from_ms <= atMs && atMs <= (alert.until_ms ?? Infinity));
}

// Two members last hear a third one at most this far apart.
const CONTACT_SLACK_MS = 4000;

// The members agree on the start once the absence is an alert, or has caused a failover. Only a node that has heard
// the member knows that it is no older.
function startOfAbsence({ id, peer }, model) {
  const { atMs, alerts, findings } = model;
  const contactMs = Number.isFinite(peer?.last_contact_ms) ? atMs - peer.last_contact_ms : NaN;
  const failover = alerts.find((alert) => isFailover(alert) && alert.about === id && Math.abs(alert.from_ms - contactMs) < CONTACT_SLACK_MS);
  const shared = alertOf({ about: id }, model) ?? failover;
  const finding = findings.find(({ name, about }) => name === ABSENCE && about === id);
  return {
    fromMs: shared?.from_ms ?? earliestOf(contactMs, finding && ownStartOf(finding, atMs)),
    isExact: Number.isFinite(contactMs) || Number.isFinite(shared?.until_ms),
  };
}

// The members whose absence a finding reports.
function absenteesOf({ name = ABSENCE, about }, nodes) {
  const lost = nodes.filter(({ link }) => link === 'lost');
  if (name === 'PhalanxNoFailureLeft') return lost.filter(({ voter }) => voter);
  return name === ABSENCE ? lost.filter(({ id }) => id === about) : [];
}

// A node judges itself within this time after its start.
const FIRST_JUDGMENT_MS = 5000;

// When a finding of the model began, as { fromMs, isExact }. A node times a finding from its own start or election,
// so the finding may be older. `fromMs` is null if it is unknown.
export function startOf(finding, model) {
  const { atMs, nodes } = model;
  const fromMs = alertOf(finding, model)?.from_ms ?? ownStartOf(finding, atMs);
  const absences = absenteesOf(finding, nodes).map((node) => startOfAbsence(node, model));
  if (absences.length > 0) {
    const lastMs = Math.max(...absences.map((absence) => absence.fromMs ?? Infinity));
    return { fromMs: Number.isFinite(lastMs) ? lastMs : fromMs, isExact: absences.every(({ isExact }) => isExact) };
  }
  const uptimeMs = nodes.find(({ id, isUp }) => isUp && id === finding.about)?.uptime_ms ?? Infinity;
  return { fromMs, isExact: fromMs > atMs - uptimeMs + FIRST_JUDGMENT_MS };
}

// ---- The past

const isCritical = ({ severity }) => severity === 'critical';
const lengthOf = ({ from_ms: fromMs, until_ms: untilMs }) => untilMs - fromMs;

// Causes first.
const byWeight = (a, b) => a.effect - b.effect || isCritical(b) - isCritical(a) || lengthOf(b) - lengthOf(a);

// What is wrong now, as the history tells what was.
export function asPast({ findings, as_of_ms: atMs }) {
  return (findings ?? []).map((finding) => {
    const untilMs = atMs - finding.over_ms;
    return { ...finding, from_ms: untilMs - finding.for_ms, until_ms: untilMs };
  });
}

const isFirstOfItsKind = ({ name, about }, i, all) => all.findIndex((other) => other.name === name && other.about === about) === i;

// `past` is what was wrong, from when until when. It may have several records of one finding.
export function findingsAt(past, atMs) {
  return past.filter(({ from_ms: fromMs, until_ms: untilMs }) => fromMs <= atMs && atMs <= untilMs)
    .sort(byWeight)
    .filter(isFirstOfItsKind)
    .map((finding) => ({ ...finding, for_ms: lengthOf(finding), over_ms: 0 }));
}

// ---- Tables

// A cell or text of a table, marked if one of its figures is out of its range.
export function judged(content, id, figures, findings) {
  const finding = findings.find(({ about, figure }) => about === id && figures.includes(figure));
  const cell = typeof content === 'string' ? { text: content } : content;
  return finding ? { ...cell, mark: '!', tone: 'warn', title: finding.text } : cell;
}
