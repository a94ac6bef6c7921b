// The buttons and the commands of a task's or step's actions. Only roles that may use them see them.
import { call, mayOperate } from '../api.js';
import { commandOf, type Request } from '../approvals/answer.js';
import { Action, ask, Code } from '../components.js';
import { requireReplayed } from '../replayed.js';
import { at, go } from '../router.js';
import type { Offer } from './offers.js';

export function Actions({ offers, reload }: { readonly offers: readonly Offer[]; readonly reload: () => void }) {
  if (!mayOperate() || offers.length === 0) return null;
  const perform = async ({ path, body, prompt, letter, startsWorkflow }: Offer): Promise<void> => {
    const answer = prompt === undefined ? '' : await ask(prompt.text, prompt);
    if (answer === undefined) return;
    const response = await call<never>('POST', path, body?.(answer) ?? {});
    if (letter !== undefined) requireReplayed(response);
    if (startsWorkflow) go(at(['runs', (response as { workflow_id: string }).workflow_id]));
    else reload();
  };
  const { letter, filters } = offers.find((offer) => offer.letter !== undefined) ?? {};
  return (
    <div class="actions left">
      {offers.map((offer) => (
        <Action key={offer.label} label={offer.label} main={offer.isMain} run={() => perform(offer)} />
      ))}
      {letter !== undefined && (
        <a class="button" href={at(['failures'], { ...filters, letter })}>
          Edit and replay
        </a>
      )}
    </div>
  );
}

interface CommandsProps {
  /** The command that shows the selection. */
  readonly show: string;
  readonly requests: readonly Request[];
  readonly offers: readonly Offer[];
}

/** Each command is copied separately, since they are alternatives. */
export function Commands({ show, requests, offers }: CommandsProps) {
  const changes = [...requests.map((request) => ({ label: 'Approve', command: commandOf(request) })), ...offers];
  return (
    <details class="part">
      <summary>In a terminal</summary>
      {[{ label: 'Show', command: show }, ...(mayOperate() ? changes : [])].map(({ label, command }) => (
        <Code key={command} label={label.replace(/…$/, '')}>
          {command}
        </Code>
      ))}
    </details>
  );
}
