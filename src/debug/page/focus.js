// Keeps the keyboard's place when an update removes or hides the element that has the focus. Browsers would drop the
// focus, and some then begin again at the top of the page.

// A link without a target cannot have the focus either.
const isShown = (node) => node.isConnected && node.checkVisibility() && !node.matches('a:not([href], [tabindex])');

/**
 * Gives the focus to the panel of that section, and scrolls it to below the banner, which is taller on a phone.
 * The data of a past moment arrives later and changes the heights, so the panel stays there until the user's next input.
 * @param {string} id
 */
export function focusSection(id) {
  const panel = document.getElementById(id)?.closest('.panel');
  if (!panel) return;
  const banner = document.getElementById('past');
  const reveal = () => {
    panel.style.scrollMarginTop = `calc(${getComputedStyle(banner).top} + ${banner.offsetHeight}px + 1ch)`;
    panel.scrollIntoView();
  };
  panel.tabIndex = -1;
  panel.focus({ preventScroll: true });
  reveal();
  const observer = new ResizeObserver(() => document.activeElement === panel && reveal());
  for (const node of [banner, document.body]) observer.observe(node);
  for (const type of ['keydown', 'pointerdown', 'wheel']) {
    document.addEventListener(type, () => observer.disconnect(), { capture: true, once: true, passive: true });
  }
}

/**
 * The nearest ancestor that is still shown takes the focus.
 * @param {HTMLElement} root
 */
export function keepFocusIn(root) {
  let path = []; // the focused element and its ancestors, while it is within the root

  document.addEventListener('focusin', (event) => {
    path = root.contains(event.target) ? event.composedPath().filter((node) => node instanceof Element && root.contains(node)) : [];
  });
  document.addEventListener('pointerdown', ({ target }) => {
    if (!path[0]?.contains(target)) path = [];
  });
  new MutationObserver(() => {
    if (path.length === 0 || isShown(path[0])) return;
    const heir = path.find(isShown);
    path = [];
    if (heir && heir.tabIndex < 0) heir.tabIndex = -1;
    heir?.focus({ preventScroll: true });
  }).observe(root, { subtree: true, childList: true, attributeFilter: ['hidden', 'class', 'href'] });
}
