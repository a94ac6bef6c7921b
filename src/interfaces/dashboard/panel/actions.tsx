// The buttons and the commands of a task's or step's actions. Only roles that may use them see them.

import type { previewWorkflowRewind } from '../../operations/workflows.js';
import { call, mayOperate } from '../api.js';
import { commandOf, type Request } from '../approvals/answer.js';
import { Action, ask, Code } from '../components.js';
import { mayReplay, replayOne } from '../letter-actions.js';
import { useLoad } from '../load.js';
import { report } from '../result.js';
import { at, go } from '../router.js';
import type { ResponseOf } from '../types.js';
import type { Context } from './context.js';
import { type Offer, rewindOffers } from './offers.js';

/** The restore and the fork that the server would accept at the selected step. */
export function useRewindOffers(context: Context | undefined): Offer[] {
  const point = mayOperate() ? context?.point : undefined;
  const { data } = useLoad<ResponseOf<typeof previewWorkflowRewind>>(
    point && `/api/v1/workflows/${encodeURIComponent(point.workflow)}/steps/${point.step}/rewind`,
  );
  return data === undefined ? [] : rewindOffers(context!, data);
}

interface ActionsProps {
  /** The task or run that the actions are about. */
  readonly task: string;
  readonly offers: readonly Offer[];
  readonly reload: () => void;
}

export function Actions({ task, offers, reload }: ActionsProps) {
  if (!mayOperate() || offers.length === 0) return null;
  const perform = async ({ path, done, body, prompt, reasonPrompt, letter, startsWorkflow }: Offer): Promise<void> => {
    const answer = prompt === undefined ? '' : await ask(prompt.text, prompt);
    if (answer === undefined) return;
    if (letter !== undefined)
      return (await mayReplay(letter))
        ? replayOne(body!(answer), { text: done, link: at(['runs', task]) }).then(reload)
        : undefined;
    const reason = reasonPrompt && (await ask(reasonPrompt.text, reasonPrompt));
    if (reasonPrompt !== undefined && reason === undefined) return;
    const response = await call<never>('POST', path, { ...body?.(answer), ...(reasonPrompt && { reason }) });
    if (startsWorkflow) go(at(['runs', (response as { workflow_id: string }).workflow_id]));
    else reload();
    report({ text: done, link: at(['runs', task]) });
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
