// What is wrong, the worst first: as the nodes judge it (src/findings), and who is away.

// A node judges once something has lasted; that somebody is away shows at once, and in the past.
function awayFrom({ nodes, viewer }, known) {
  return nodes.filter((node) => !node.isUp && !known.some(({ about }) => about === node.id))
    .map(({ id, link }) => ({
      severity: 'warning',
      about: id,
      figure: 'age_ms',
      section: 'peers',
      for_ms: null,
      text: link === 'silent' ? `${id} is connected but not reporting` : `${id} is unreachable from ${viewer.id}`,
    }));
}

// What is over stays with the nodes for a while.
export function findingsOf(model) {
  const known = (model.status.findings ?? []).filter(({ over_ms: overMs }) => !overMs);
  return [...known, ...awayFrom(model, known)];
}

// ---- The past

const isCritical = ({ severity }) => severity === 'critical';
const isOutage = ({ name }) => name === 'PhalanxNoLeader';
const gravityOf = (finding) => isOutage(finding) + isCritical(finding);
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

// `past` is what was wrong, from when until when.
export function findingsAt(past, atMs) {
  return past.filter(({ from_ms: fromMs, until_ms: untilMs }) => fromMs <= atMs && atMs <= untilMs)
    .sort(byWeight)
    .map((finding) => ({ ...finding, for_ms: lengthOf(finding), over_ms: 0 }));
}

// What came back so soon was not over. An outage keeps its own times, because writes succeeded in the pause.
const pauseMsOf = (finding) => (isOutage(finding) ? 2000 : 120000);

export const isSame = (a, b) => a.name === b.name && a.about === b.about;

function joined(past) {
  const whole = [];
  past.toSorted((a, b) => a.from_ms - b.from_ms).forEach((finding) => {
    const pauseMs = pauseMsOf(finding);
    const i = whole.findLastIndex((other) => isSame(other, finding) && finding.from_ms - other.until_ms < pauseMs);
    if (i < 0) whole.push(finding);
    else whole[i] = { ...finding, from_ms: whole[i].from_ms, until_ms: Math.max(whole[i].until_ms, finding.until_ms) };
  });
  return whole;
}

// An effect may begin a little before its cause is seen, and end later.
const SLACK_MS = 60000;

const mayCause = (cause) => (effect) => effect.from_ms > cause.from_ms - SLACK_MS && effect.from_ms < cause.until_ms + SLACK_MS;

const hasOutage = ({ cause, effects }) => [cause, ...effects].some(isOutage);

const endOf = (incidents) => Math.max(...incidents.map(({ cause }) => cause.until_ms));

// The time spans all causes, so the text is that of the longest one.
function merged(incidents) {
  const causes = incidents.map(({ cause }) => cause);
  return {
    cause: { ...causes.toSorted(byWeight)[0], from_ms: causes[0].from_ms, until_ms: endOf(incidents) },
    effects: incidents.flatMap(({ effects }) => effects),
    members: new Set(causes.map(({ about }) => about)),
  };
}

// One cause on several members at about the same time, such as a key rotation, is one incident.
// Two outages stay apart.
function folded(incidents) {
  const groups = [];
  incidents.toSorted((a, b) => a.cause.from_ms - b.cause.from_ms).forEach((incident) => {
    const group = groups.findLast(([first]) => first.cause.name === incident.cause.name);
    const isSecondOutage = group && hasOutage(incident) && group.some(hasOutage);
    if (group && !isSecondOutage && incident.cause.from_ms < endOf(group) + SLACK_MS) group.push(incident);
    else groups.push([incident]);
  });
  return groups.map(merged);
}

// The worst fact of an incident: its cause, unless an effect was graver.
function worstOf({ cause, effects }) {
  const graver = effects.filter((effect) => gravityOf(effect) > gravityOf(cause));
  return graver.sort((a, b) => gravityOf(b) - gravityOf(a) || lengthOf(b) - lengthOf(a))[0] ?? cause;
}

// Each outage leads an incident of its own.
const canTake = (effect) => (incident) =>
  mayCause(incident.cause)(effect) && !(isOutage(effect) && hasOutage(incident));

// Each cause with its members, what followed from it, and the worst of these facts, if that ended
// before `beforeMs`; the worst incident and then the newest first.
export function incidentsOf(past, beforeMs = Infinity) {
  const incidents = [];
  joined(past).sort((a, b) => a.effect - b.effect || a.from_ms - b.from_ms).forEach((finding) => {
    const cause = finding.effect && incidents.findLast(canTake(finding));
    if (cause) cause.effects.push(finding);
    else incidents.push({ cause: finding, effects: [] });
  });
  return folded(incidents.filter((incident) => worstOf(incident).until_ms < beforeMs))
    .map((incident) => ({ ...incident, worst: worstOf(incident) }))
    .sort((a, b) => gravityOf(b.worst) - gravityOf(a.worst) || b.worst.until_ms - a.worst.until_ms);
}

// ---- Tables

// A cell or text of a table, marked if one of its figures is out of its range.
export function judged(content, id, figures, findings) {
  const finding = findings.find(({ about, figure }) => about === id && figures.includes(figure));
  const cell = typeof content === 'string' ? { text: content } : content;
  return finding ? { ...cell, mark: '!', tone: 'warn', title: finding.text } : cell;
}
