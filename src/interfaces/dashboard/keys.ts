// Keyboard shortcuts for screens, rows and the main button. A shortcut only focuses a button; Enter presses it.

export const KEYS: readonly (readonly [string, string])[] = [
  ['1, 2, …', 'go to a screen'],
  ['/', 'search by id, text or filters'],
  ['j, k', 'next and previous row; Enter opens it'],
  ['a, x', 'focus Approve or Refuse; Enter presses it'],
  ['r', 'focus the replay controls'],
  ['f', "in an execution's tree: next failure"],
  ['+, -, 0', "in an execution's tree: zoom in, out and back"],
  ['z', "in an execution's tree: zoom to the row"],
  ['Esc', 'back to the list'],
  ['?', 'show these shortcuts'],
];

export function listenToKeys(actions: Readonly<Record<string, () => void>>): void {
  addEventListener('keydown', (event) => {
    const target = event.target as HTMLElement;
    const isTyping = target.matches('input, textarea, select');
    if (event.key === 'Escape' && isTyping) target.blur();
    if (event.ctrlKey || event.metaKey || event.altKey || isTyping || document.querySelector('dialog[open]')) return;
    const action = event.key === 'j' ? () => move(1) : event.key === 'k' ? () => move(-1) : actions[event.key];
    const button = document.querySelector<HTMLElement>(`main [data-key="${CSS.escape(event.key)}"]`);
    if (action === undefined && button === null) return;
    event.preventDefault();
    if (action === undefined) button?.focus();
    else action();
  });
}

function move(step: 1 | -1): void {
  const rows = [...document.querySelectorAll<HTMLElement>('main [data-row]')];
  const current = rows.indexOf(document.activeElement as HTMLElement);
  rows[current === -1 ? (step === 1 ? 0 : rows.length - 1) : current + step]?.focus();
}
