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

// `past` is what was wrong, from when until when.
export function findingsAt(past, atMs) {
  return past.filter(({ from_ms: fromMs, until_ms: untilMs }) => fromMs <= atMs && atMs <= untilMs)
    .sort(byWeight)
    .map((finding) => ({ ...finding, for_ms: lengthOf(finding), over_ms: 0 }));
}

// ---- Tables

// A cell or text of a table, marked if one of its figures is out of its range.
export function judged(content, id, figures, findings) {
  const finding = findings.find(({ about, figure }) => about === id && figures.includes(figure));
  const cell = typeof content === 'string' ? { text: content } : content;
  return finding ? { ...cell, mark: '!', tone: 'warn', title: finding.text } : cell;
}
