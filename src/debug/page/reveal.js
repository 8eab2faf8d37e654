// Which values the user has asked to see. The page neither shows nor requests any other, so a shared screen has no
// password on it, and `phalanx access` names only the values that somebody looked at.

import { byId } from './dom.js';

const STORED = 'shows-values';

let isAllShown = false;
let shownKey = null; // { hex, hasHistory }, until the user leaves that key's page

export const reveal = {
  showsAll: () => isAllShown,
  /** @type {(hex: string) => boolean} */
  showsValue: (hex) => isAllShown || shownKey?.hex === hex,
  /** @type {(hex: string) => boolean} */
  showsHistory: (hex) => isAllShown || (shownKey?.hex === hex && shownKey.hasHistory),
  /** @param {string} hex */
  showValue(hex) {
    if (shownKey?.hex !== hex) shownKey = { hex, hasHistory: false };
  },
  /** @param {string} hex */
  showHistory(hex) {
    shownKey = { hex, hasHistory: true };
  },
  /** @param {?string} hex  the key whose page is open now */
  hideOtherKeys(hex) {
    if (shownKey?.hex !== hex) shownKey = null;
  },
};

// A browser that blocks all site data has no storage. The switch then lasts until a reload.
function tabStorage() {
  try {
    return sessionStorage;
  } catch {
    return null;
  }
}

/** @param {() => void} changed  called when the user has moved the switch */
export function createValuesSwitch(changed) {
  const box = byId('show-values');
  isAllShown = tabStorage()?.getItem(STORED) === 'true';
  box.checked = isAllShown;
  box.addEventListener('change', () => {
    [isAllShown, shownKey] = [box.checked, null];
    tabStorage()?.setItem(STORED, String(isAllShown));
    changed();
  });
}
