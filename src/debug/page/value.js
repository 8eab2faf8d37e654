// The selected key's current value.

import { readableText } from './changes.js';
import { byId, element, setAttributes, setText } from './dom.js';
import { formatOf, isBinary, obstacleOf, textOfValue } from './draft.js';
import { bytes, dayAndClock } from './format.js';
import { indentedJson, isJson, jsonPartsOf } from './json.js';
import { clientOf, createMessage } from './locks.js';
import { keyArgument, visible } from './names.js';
import { ABSENT, viewUrl } from './requests.js';
import { reveal } from './reveal.js';

// More elements would make the page slow.
const HIGHLIGHTED_LENGTH_MAX = 100000;

// In a binary value, the escapes recede so that its strings stand out.
function contentOf(text, isText) {
  if (!isText && text.length <= HIGHLIGHTED_LENGTH_MAX) {
    return visible(text).split(/((?:\\x[0-9a-f]{2})+)/).map((part, i) => (i % 2 ? element('span', { class: 'escape' }, part) : part));
  }
  if (text.length > HIGHLIGHTED_LENGTH_MAX || !isJson(text)) return [readableText(text)];
  return jsonPartsOf(text).map((part) => element('span', { class: `json-${part.kind}` }, readableText(part.text)));
}

function factsOf(version, format, hasJson) {
  const client = version.at_ms ? clientOf(version) : '';
  const kind = !version.value_is_withheld && (isBinary(version) ? 'binary' : hasJson ? 'JSON' : 'text');
  const lease = version.lease?.replace(/^0+/, '');
  return [
    [kind, format.isCrlf && 'CRLF', format.hasBom && 'BOM', bytes(version.value_bytes)].filter(Boolean).join(', '),
    `revision ${version.revision}`,
    version.at_ms && `${dayAndClock(version.at_ms)}${client && ` by ${client}`}`,
    createMessage(version),
    lease && `lease ${lease}`,
  ].filter(Boolean).map((fact) => element('span', {}, fact));
}

function noteOn(version, hex) {
  if (version === ABSENT) return 'This key does not exist.';
  if (version.deleted) return `This key was deleted in revision ${version.revision}.`;
  if (version.value_is_withheld) return version.value_bytes === 0 ? 'The value is empty.' : 'The value is not shown.';
  const obstacle = obstacleOf(version);
  const command = `phalanx ${isBinary(version) ? 'get' : 'edit'} ${keyArgument(hex)}`;
  if (obstacle) return `This value ${obstacle}, so it cannot be edited here. Use: ${command}`;
  return version.value === '' ? 'The value is empty.' : '';
}

// This page has the value that it wrote, whether or not the user wants to see it.
const withheld = (version) => ({ ...version, value: '', value_is_withheld: true, value_is_cut: version.value_bytes > 0, value_is_utf8: true });

/**
 * A panel of the data tab. Calls seen() with the key, its newest known version, and the store's revision then.
 * @param {(hex: string, version: import('./requests.js').Version, revision: number) => void} seen
 */
export function createValue(seen) {
  let shown = null; // { hex, version, revision }
  let written = null; // this page's last write
  let drawn = ''; // drawing the same again would end a selection of text
  let isRaw = false;

  function draw() {
    const { hex, version } = shown;
    byId('value-show').hidden = version === ABSENT || reveal.showsHistory(hex);
    setText(byId('value-show'), reveal.showsValue(hex) ? 'Show history' : 'Show');
    const state = `${hex} ${version.revision} ${version.at_ms} ${version.value_is_withheld} ${isRaw}`;
    if (state === drawn) return;
    drawn = state;
    const format = formatOf(version.value);
    const text = isBinary(version) ? version.value : textOfValue(version.value, { ...format, jsonStyle: null });
    const formatted = indentedJson(text);
    byId('value-facts').replaceChildren(...(version.deleted ? [] : factsOf(version, format, isJson(text))));
    byId('value-text').replaceChildren();
    contentOf(isRaw ? text : formatted, !isBinary(version)).forEach((part) => byId('value-text').append(part));
    byId('value-text').hidden = version.value === '';
    setAttributes(byId('value-raw'), { hidden: formatted === text.trimEnd() || formatted === text, 'aria-pressed': String(isRaw) });
    byId('value-copy').hidden = !navigator.clipboard || version.value === '' || isBinary(version) || version.value_is_cut;
    setText(byId('value-copy'), 'Copy');
  }

  byId('value-raw').addEventListener('click', () => {
    isRaw = !isRaw;
    draw();
  });
  byId('value-copy').addEventListener('click', async () => {
    setText(byId('value-copy'), await navigator.clipboard.writeText(shown.version.value).then(() => 'Copied', () => 'Not copied'));
  });

  return {
    ids: ['value'],
    url: ({ hex }) => viewUrl('version', hex, reveal.showsValue(hex)),
    // The node's copy may be older than this page's own write, which is shown instead.
    show({ version, revision }, { hex }) {
      const own = written?.keys.find((key) => key.hex === hex)?.after;
      const isBehind = own !== undefined && revision < written.revision;
      shown = { hex, version: version ?? ABSENT, revision };
      if (isBehind) shown = { hex, version: reveal.showsValue(hex) ? own : withheld(own), revision: written.revision };
      draw();
      seen(hex, shown.version, shown.revision);
      return isBehind && revision > 0 ? `Saved, but this node has not applied revision ${written.revision} yet.` : noteOn(shown.version, hex);
    },
    /** @param {import('./commit.js').Written} write */
    noteWrite(write) {
      written = write;
    },
  };
}
