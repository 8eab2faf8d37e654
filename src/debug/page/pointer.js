// Dragging along a line with a mouse or a finger. A finger that scrolls the page chooses nothing.

// A finger has to move so far sideways before it drags.
const SLOP_PIXELS = 10;

// So close to the right end of the line counts as the end.
const END_PIXELS = 4;

// Calls move(share) during a drag over `area`, and drop(share) at its end or after a tap. `share` is
// the position on `line`, from 0 to 1.
export function followPointer(area, line, { move, drop }) {
  let start = null; // the event of the pointer that is down
  let dragged = null; // the share; null until the drag begins

  function shareOf({ clientX }) {
    const { left, right, width } = line.getBoundingClientRect();
    return clientX >= right - END_PIXELS ? 1 : Math.max(clientX - left, 0) / width;
  }

  function drag(event) {
    dragged = shareOf(event);
    move(dragged);
  }

  function end(share) {
    start = null;
    dragged = null;
    if (share !== null) drop(share);
  }

  const isOurs = (event) => event.pointerId === start?.pointerId;
  const isSideways = ({ clientX, clientY }) =>
    Math.abs(clientX - start.clientX) > Math.max(SLOP_PIXELS, Math.abs(clientY - start.clientY));

  area.addEventListener('pointerdown', (event) => {
    if (event.button !== 0 || !event.isPrimary || event.clientX < line.getBoundingClientRect().left) return;
    start = event;
    area.setPointerCapture(event.pointerId);
    if (event.pointerType === 'mouse') drag(event);
  });
  area.addEventListener('pointermove', (event) => {
    if (isOurs(event) && (dragged !== null || isSideways(event))) drag(event);
  });
  area.addEventListener('pointerup', (event) => {
    if (isOurs(event)) end(shareOf(event));
  });
  area.addEventListener('pointercancel', (event) => {
    if (isOurs(event)) end(dragged);
  });
}
