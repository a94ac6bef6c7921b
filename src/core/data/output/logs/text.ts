// Shows log lines as text, for the CLI and the dashboard.
import type { LogLine } from './contract.js';

/** Such as 'order=7 card="a b"'. An error is shown without its stack. */
export function fieldsText({ fields = {}, message }: LogLine): string {
  const texts = Object.entries(fields).flatMap(([name, value]) => {
    const ofError = name === 'err' ? (value as { message?: unknown } | null)?.message : undefined;
    const shown = ofError ?? value;
    if (ofError === message) return [];
    return `${name}=${typeof shown === 'string' && /^[^\s"]+$/.test(shown) ? shown : JSON.stringify(shown)}`;
  });
  return texts.join(' ');
}

export const droppedText = (count: number): string =>
  `${count.toLocaleString('en-US')} earlier ${count === 1 ? 'line was' : 'lines were'} dropped`;
