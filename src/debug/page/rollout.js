// The outcome bar's line about the hosts: who is trying the change, how many have it, or who has rejected it and why. It
// follows them for as long as the bar is shown, because a host may crash after its yes, or return after a failure.
// The page judges nothing. `phalanx dashboard -edit` does, with the code of -wait (cmd/phalanx/monitoring/dashboard_rollouts.h).

import { byId, element, setAttributes } from './dom.js';
import { count, plural } from './format.js';
import { visible } from './names.js';
import { fetchRollout } from './requests.js';
import { reveal } from './reveal.js';

// The bar stays on the screen, so it must not grow with the fleet.
const NAMES_MAX = 3;

const OBSTACLES = {
  overwritten: 'Another client has changed it since, so the hosts get that change instead.',
  other_cluster: 'The cluster was restored or replaced since, so the hosts may not get this change.',
  unknown: 'phalanx dashboard no longer follows this change. Run phalanx mirrors to see the hosts.',
};

// A host may have several mirrors.
function namesOf(hosts) {
  const names = [...new Set(hosts.map(({ name }) => visible(name)))];
  const rest = names.length > NAMES_MAX ? `, and ${count(names.length - NAMES_MAX)} more` : '';
  return `${names.slice(0, NAMES_MAX).join(', ')}${rest}`;
}

// The first host that has failed by itself has the reason. One that waits says why.
function describeHosts({ total, loaded, hosts }) {
  const [failed, untried, unknown, trying, waiting, left] = ['failed', 'untried', 'unknown', 'trying', 'waiting', 'left']
    .map((state) => hosts.filter((host) => host.state === state));
  const [worst] = [...failed, ...untried, ...unknown];
  const lists = { 'Also failed': failed.filter(({ name }) => name !== worst.name), 'Trying it': trying, 'No verdict yet': waiting, 'Gone since': left };
  const sentences = [
    worst && `${visible(worst.name)}: ${visible(worst.phrase)}.`,
    `${count(loaded)} of ${plural(total, 'host')} loaded the change.`,
    ...Object.entries(lists).map(([lead, some]) => some.length > 0 && `${lead}: ${namesOf(some)}.`),
  ];
  return { text: sentences.filter(Boolean).join(' '), output: worst?.output, remark: worst?.remark };
}

// Returns { text, output, remark, tone, isFinal }. Without a text, the bar says nothing about hosts.
function viewOf(rollout, { hadHosts, wasLoaded }) {
  const { outcome, total, problem, left_out: leftOut } = rollout;
  if (!total && leftOut) {
    const reason = 'phalanx run leaves out subfolders, and keys that are not named like variables';
    return { text: `The programs of ${visible(leftOut)} do not get this change: ${reason}.`, tone: 'open' };
  }
  if (!total && !hadHosts) return { isFinal: outcome in OBSTACLES };
  if (problem) return { text: `The hosts' reports could not be read: ${problem}.`, tone: 'open' };
  if (OBSTACLES[outcome]) return { text: OBSTACLES[outcome], tone: wasLoaded ? 'open' : 'failed', isFinal: true };
  const hasLostHost = outcome === 'loaded' && rollout.hosts.length > 0; // that is no failure, but its program may have died
  return { ...describeHosts(rollout), tone: hasLostHost ? 'open' : outcome === 'failing' ? 'failed' : outcome };
}

export function createRollout() {
  let followed = null; // { revision, hadHosts, wasLoaded, isAsking, askedState }
  let present = null;
  let view = {};
  let isOutputShown = false; // it may quote a value
  let drawn = ''; // a screen reader would repeat the same text

  function draw() {
    const { text = '', output = '', remark = '', tone = null } = view;
    const isWithheld = output !== '' && !isOutputShown && !reveal.showsAll();
    const details = isWithheld ? '' : output || remark;
    setAttributes(byId('outcome'), { 'data-hosts': tone });
    byId('outcome-show').hidden = !isWithheld;
    if (drawn === text + details) return;
    drawn = text + details;
    const lines = [text && element('span', {}, text), details && element('samp', { tabindex: 0 }, visible(details, '\n\t'))];
    byId('outcome-hosts').replaceChildren(...lines.filter(Boolean));
  }

  function showOutput(isShown) {
    isOutputShown = isShown;
    draw();
  }

  // Each report is a write, so nothing is new while the store stays as it is.
  async function ask() {
    const change = followed;
    if (!change || change.isAsking || change.askedState === present) return;
    Object.assign(change, { isAsking: true, askedState: present });
    const rollout = await fetchRollout(change.revision).catch(({ status, message }) => (status ? { outcome: 'unknown' } : { problem: message }));
    if (change !== followed) return;
    view = viewOf(rollout, change);
    Object.assign(change, { isAsking: false, hadHosts: Boolean(view.text), wasLoaded: rollout.outcome === 'loaded' }, rollout.problem && { askedState: undefined });
    if (view.isFinal) followed = null;
    draw();
  }

  byId('outcome-show').addEventListener('click', () => showOutput(true));

  return {
    followSwitch: () => showOutput(false),
    /** @param {?number} revision  of a write; null: the bar is about none */
    follow(revision) {
      followed = revision && { revision };
      view = {};
      showOutput(false);
      ask();
    },
    /** @param {import('./data.js').State} state */
    see(state) {
      present = state;
      ask();
    },
  };
}
