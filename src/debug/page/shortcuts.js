// Keys that press a button, or go to a field. They do so only while the user is not typing.

import { byId } from './dom.js';

const isField = (node) => node.matches('input:not([type=checkbox]), textarea, select');

/**
 * @param {Object<string, string>} shortcuts  the ID of the control for each key
 * @returns {() => void} call it when the user may begin to type before the field is there
 */
export function listenForShortcuts(shortcuts) {
  // An update may remove the field under the user's fingers. So typing lasts until the user leaves the field.
  let isTyping = false;

  function onKey(event) {
    if (event.defaultPrevented || ['Tab', 'Escape'].includes(event.key)) isTyping = isField(document.activeElement) && event.key !== 'Tab';
    if (isTyping || isField(event.target) || event.ctrlKey || event.metaKey || event.altKey || !Object.hasOwn(shortcuts, event.key)) return;
    const control = byId(shortcuts[event.key]);
    if (control.offsetParent === null) return; // it is hidden
    event.preventDefault();
    if (control.matches('input')) control.focus();
    else control.click();
  }

  document.addEventListener('keydown', onKey);
  document.addEventListener('click', ({ target }) => { isTyping = isField(target); }, { capture: true });
  for (const type of ['focusin', 'input']) document.addEventListener(type, ({ target }) => { isTyping ||= isField(target); });
  window.addEventListener('hashchange', () => { isTyping = false; });
  return () => { isTyping = true; };
}
