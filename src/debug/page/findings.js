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

// What is over stays with the nodes for a while.
export function findingsOf(model) {
  const known = (model.status.findings ?? []).filter(({ over_ms: overMs }) => !overMs);
  return [...known, ...awayFrom(model, known)];
}

// ---- Since when

const ownStartOf = (finding, atMs) => finding.from_ms ?? (Number.isFinite(finding.for_ms) ? atMs - finding.for_ms : null);

function earliestOf(...times) {
  const known = times.filter(Number.isFinite);
  return known.length > 0 ? Math.min(...known) : null;
}

const sharedStartOf = (cluster, name, about) => cluster?.alerts
  .find((alert) => alert.name === name && alert.about === about && alert.until_ms === null)?.from_ms;

// Only a node that has heard the member knows when it fell silent.
function startOfAbsence({ id, peer }, { atMs, cluster, findings }) {
  if (Number.isFinite(peer?.last_contact_ms)) return { fromMs: atMs - peer.last_contact_ms, isExact: true };
  const finding = findings.find(({ name, about }) => name === 'PhalanxVoterAway' && about === id);
  return { fromMs: earliestOf(sharedStartOf(cluster, 'PhalanxVoterAway', id), finding && ownStartOf(finding, atMs)), isExact: false };
}

// The members whose absence a finding reports.
function absenteesOf({ name, about }, nodes) {
  const lost = nodes.filter(({ link }) => link === 'lost');
  if (name === 'PhalanxNoFailureLeft') return lost.filter(({ voter }) => voter);
  return name === 'PhalanxVoterAway' ? lost.filter(({ id }) => id === about) : [];
}

// A node judges itself within this time after its start.
const FIRST_JUDGMENT_MS = 5000;

// When a finding of the model began, as { fromMs, isExact }. A node times a finding from its own start or election,
// so the finding may be older. `fromMs` is null if it is unknown.
export function startOf(finding, model) {
  const { atMs, cluster, nodes } = model;
  const fromMs = earliestOf(ownStartOf(finding, atMs), sharedStartOf(cluster, finding.name, finding.about));
  const absences = absenteesOf(finding, nodes).map((node) => startOfAbsence(node, model));
  if (absences.length > 0) {
    const lastMs = Math.max(...absences.map((absence) => absence.fromMs ?? Infinity));
    return { fromMs: earliestOf(fromMs, lastMs), isExact: absences.every(({ isExact }) => isExact) };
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
