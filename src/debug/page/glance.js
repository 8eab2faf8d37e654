// The top of the page: healthy or not, who leads, how many more failures.

import { byId, drawing, element, keep, setAttributes, setText } from './dom.js';
import { alertOf, isFailover, startOf } from './findings.js';
import { DAY_MS, UNKNOWN, clock, count, dayAndClock, duration, milliseconds, perSecond, plural } from './format.js';
import { LINKS, pageOf } from './model.js';
import { adviceOf } from './placement.js';

const NAME_LENGTH_MAX = 11; // in large letters

// What a server makes of the members' names where no CLUSTER is set.
const HASHED_LABEL = /^[0-9a-f]{16}$/;

// All members together know when an outage began, even if this one has restarted since.
function sinceText(model) {
  const { health, atMs, cluster } = model;
  const outageFromMs = health.isOutage && cluster?.outage_from_ms;
  const { fromMs, isExact } = outageFromMs ? { fromMs: outageFromMs, isExact: true } : startOf(health, model);
  if (fromMs === null) return '';
  const time = atMs - fromMs < DAY_MS ? clock(fromMs) : dayAndClock(fromMs);
  return `${isExact ? '' : 'at least '}since ${time}, for ${duration(Math.max(atMs - fromMs, 0))}`;
}

// A past finding has its whole length.
function lengthText(finding, model) {
  if (isFailover(finding)) return '';
  const untilMs = alertOf(finding, model)?.until_ms ?? finding.until_ms ?? model.atMs;
  const { fromMs, isExact } = startOf(finding, model);
  return fromMs === null ? '' : `for ${isExact ? '' : 'at least '}${duration(Math.max(untilMs - fromMs, 0))}`;
}

function showHealth(health, since) {
  byId('health').dataset.tone = health.tone;
  setText(byId('health-word'), health.word);
  setText(byId('health-text'), health.text);
  setAttributes(byId('health-text'), { href: health.section ? `#${health.section}` : null });
  setText(byId('health-since'), since);
  setText(byId('elsewhere'), '');
}

function createFinding() {
  return element('li', {}, element('span', { class: 'mark', 'aria-hidden': 'true' }), element('a'), element('span', { class: 'dim' }));
}

function updateFinding(item, { severity, section, text }, length) {
  const [mark, link, since] = item.children;
  setText(mark, severity === 'critical' ? '\u2715' : '!');
  setText(link, text);
  setAttributes(link, { href: `#${section}` });
  setText(since, length);
}

// The worst one is said beside the health.
function showFindings(model) {
  const { findings, health } = model;
  const others = findings.filter(({ text }) => text !== health.text);
  byId('findings').hidden = others.length === 0;
  keep(byId('findings'), others, ({ name, about }) => `${name} ${about}`, createFinding,
    (item, finding) => updateFinding(item, finding, lengthText(finding, model)));
}

const createAdvice = () => element('li', {}, element('b'), element('span'));

// The runbook marks commands with backquotes.
function updateAdvice(item, { name, advice = '' }) {
  const [title, action] = item.children;
  setText(title, name);
  if (action.dataset.advice === advice) return;
  action.dataset.advice = advice;
  action.replaceChildren(...advice.split('`').map((part, i) => (i % 2 ? element('code', {}, part) : part)));
}

// Each alert once, with the runbook's advice. A past moment has only the names.
function showAdvice({ findings }) {
  const alerts = findings.filter(({ name }, i) => name && findings.findIndex((other) => other.name === name) === i);
  byId('advice').hidden = alerts.length === 0;
  keep(byId('advice'), alerts, ({ name }) => name, createAdvice, updateAdvice);
}

function showLeader({ status, leader }) {
  setText(byId('leader'), status.leader_id || 'none');
  setAttributes(byId('leader'), { class: status.leader_id ? 'accent' : null, href: leader ? pageOf(leader) : null });
  byId('leader').parentNode.classList.toggle('is-long', status.leader_id.length > NAME_LENGTH_MAX);
  const place = leader && leader.region ? `in ${leader.region}, ` : '';
  setText(byId('leader-text'), `${status.leader_id ? place : ''}term ${count(status.term)}`);
  setText(byId('leader-advice'), adviceOf(status));
}

// ---- Shields: a voter each, those in reach first, with a gap where the quorum ends

const SHIELD = 26;
const GAP = 12;

function createShield() {
  const shield = drawing('svg', { viewBox: '-12 -12 24 24', width: SHIELD, height: SHIELD });
  shield.append(
    drawing('title'),
    drawing('circle', { r: 9, class: 'rim' }),
    drawing('path', { d: 'M0-9V9', class: 'spear' }),
    drawing('path', { d: 'M-4-4L4 4M4-4L-4 4', class: 'cross' }),
  );
  return shield;
}

function updateShield(shield, { node, isLast }) {
  setText(shield.firstChild, `${node.id}: ${node.isLeader ? 'leader' : LINKS[node.link].word}`);
  setAttributes(shield, {
    class: `shield ${node.isUp ? 'is-up' : 'is-lost'}${node.isLeader && node.isUp ? ' is-leader' : ''}`,
  });
  shield.style.marginRight = isLast ? `${GAP}px` : '';
}

function showShields({ nodes, status }) {
  const rank = (node) => (node.isLeader && node.isUp ? 0 : node.isUp ? 1 : 2);
  const voters = nodes.filter((node) => node.voter).sort((a, b) => rank(a) - rank(b));
  const items = voters.map((node, i) => ({ node, isLast: i === status.cluster.quorum - 1 }));
  keep(byId('shields'), items, ({ node }) => node.identity, createShield, updateShield);
}

function quorumText({ cluster }) {
  if (cluster.voters === 0) return 'no cluster yet';
  const learners = cluster.learners > 0 ? `, ${plural(cluster.learners, 'learner')}` : '';
  const change = cluster.joint ? '; membership change in progress' : '';
  return `${cluster.voters_in_reach} of ${plural(cluster.voters, 'voter')} connected, ` +
    `quorum ${cluster.quorum}${learners}${change}`;
}

function showFailures(model) {
  const { cluster } = model.status;
  const tone = cluster.failures_left > 0 || cluster.voters === 1 ? 'good' : 'bad';
  setText(byId('failures'), cluster.voters === 0 ? UNKNOWN : String(cluster.failures_left));
  setAttributes(byId('failures'), { 'data-tone': tone });
  setText(byId('quorum'), quorumText(model.status));
  showShields(model);
}

function showJudged(figure, finding) {
  setAttributes(figure, { 'data-tone': finding ? 'warn' : null, title: finding?.text });
}

function showFigures({ status, traffic, findings }) {
  setText(byId('figure-writes'), perSecond(traffic.writesPerS));
  setText(byId('figure-reads'), perSecond(traffic.readsPerS));
  setText(byId('figure-commit'), milliseconds(traffic.commitP99Ms));
  showJudged(byId('figure-commit'), findings.find(({ figure }) => figure === 'commit_p99_ms'));
  setText(byId('figure-keys'), count(status.store.keys));
}

// A cluster without a name of its own is told apart by its size.
function nameOf({ label, members }) {
  if (label && !HASHED_LABEL.test(label)) return label;
  return members > 1 ? `cluster of ${members}` : 'single node';
}

function showWhere({ status }) {
  const { node, cluster } = status;
  const name = nameOf(cluster);
  setText(byId('cluster'), name);
  setAttributes(byId('cluster'), { title: name === cluster.label ? null : 'Set CLUSTER to name it' });
  setText(byId('viewer'), node.region ? `${node.id} (${node.region})` : node.id);
  setText(byId('build'), `${node.version}, up ${duration(node.uptime_ms)}`);
  byId('build').title = `commit ${node.commit}`;
}

// The browser's tab tells the present health, whatever the page shows.
export function showTitle({ cluster }, { tone, word }) {
  document.title = `${tone === 'good' ? '' : `! ${word} \u00b7 `}${nameOf(cluster)} \u00b7 Phalanx`;
}

export function showGlance(model) {
  showWhere(model);
  showHealth(model.health, sinceText(model));
  showFindings(model);
  showAdvice(model);
  showLeader(model);
  showFailures(model);
  showFigures(model);
}

// In place of the verdict of another moment. `reason` says why this one has none.
export function showNoData(reason) {
  showHealth({ tone: 'unknown', word: 'No data', text: reason }, '');
}

// ---- The stream

// `lagMs` is the age of what the data tab shows, or 0.
export function showLive(atMs, lagMs) {
  document.body.classList.remove('is-stale');
  setText(byId('stream'), lagMs > 0 ? `the keys shown are ${duration(lagMs)} old` : `live, ${clock(atMs)}`);
  setAttributes(byId('stream'), { 'data-tone': lagMs > 0 ? 'warn' : null });
}

// Where else the same can be seen.
function otherPages(model) {
  return (model ? model.nodes : []).filter(pageOf).map((node) => element('a', { href: pageOf(node) }, node.id));
}

// `atMs` is when the last status came, or null.
export function showLost(atMs) {
  document.body.classList.add('is-stale');
  setText(byId('stream'), atMs === null ? 'no data yet' : `no data since ${clock(atMs)}`);
}

// In place of a verdict that may be wrong by now. `model` is the last one, or null.
export function showDoubt(reason, model) {
  const since = model ? clock(model.atMs) : null;
  byId('health').dataset.tone = 'unknown';
  setText(byId('health-word'), 'Unknown');
  setText(byId('health-since'), '');
  const text = `${since ? `showing the status of ${since}` : 'no data yet'}: ${reason}. Retrying.`;
  if (byId('health-text').textContent === text) return; // or it would be read out at each try
  const pages = otherPages(model).flatMap((link, i) => [i ? ', ' : ' Other nodes: ', link]);
  setText(byId('health-text'), text);
  setAttributes(byId('health-text'), { href: null });
  byId('elsewhere').replaceChildren(...pages);
}
