// The buttons and the commands of a task's or step's actions. Only roles that may use them see them.
import { call, mayOperate } from '../api.js';
import { Action, ask, Command } from '../components.js';
import { requireReplayed } from '../replayed.js';
import { at } from '../router.js';
import type { Offer } from './offers.js';

export function Actions({ offers, reload }: { readonly offers: readonly Offer[]; readonly reload: () => void }) {
  if (!mayOperate() || offers.length === 0) return null;
  const perform = async ({ path, body, prompt, letter }: Offer): Promise<void> => {
    const answer = prompt === undefined ? '' : await ask(prompt.text, prompt);
    if (answer === undefined) return;
    const response = await call<never>('POST', path, body?.(answer) ?? {});
    if (letter !== undefined) requireReplayed(response);
    reload();
  };
  const letter = offers.find((offer) => offer.letter !== undefined)?.letter;
  return (
    <div class="actions left">
      {offers.map((offer) => (
        <Action key={offer.label} label={offer.label} main={offer.isMain} run={() => perform(offer)} />
      ))}
      {letter !== undefined && (
        <a class="button" href={at(['failures'], { letter })}>
          Edit and replay
        </a>
      )}
    </div>
  );
}

export const Commands = ({ show, change }: Readonly<Record<'show' | 'change', readonly string[]>>) => (
  <Command>{[...show, ...(mayOperate() ? change : [])].join('\n')}</Command>
);
