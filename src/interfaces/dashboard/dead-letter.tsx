// One dead letter: its input, which can be edited before a replay, and the errors of its attempts.

import { MAX_SHOWN_BYTES } from '../../core/data/values/rules.js';
import type { Task } from '../../core/tasks/contract.js';
import { Action, ask, Command, post, WithData } from './components.js';
import { maySendTo } from './known-capability.js';
import { mayReplay, replayOne, targets, unsaved } from './letter-actions.js';
import { LetterInput, type OpenLetter } from './letter-input.js';
import { useLoad } from './load.js';
import { Attempts, ErrorBox } from './panel/failure.js';
import { at } from './router.js';
import { SupersededNote } from './superseded.js';

const resultOf = (verb: string, { id, task }: OpenLetter) => ({
  text: `${verb} ${task ?? id}.`,
  link: task && at(['runs', task]),
});

export function DeadLetterPanel({ id, reload }: { readonly id: string; readonly reload: () => void }) {
  const letter = useLoad<OpenLetter>(`/api/v1/dead-letters/${encodeURIComponent(id)}?max_bytes=${MAX_SHOWN_BYTES}`);
  const changed = (): void => {
    letter.reload();
    reload();
  };
  const selectionOf = (found: OpenLetter) => ({ ids: [found.id], tenant: found.tenant, capability: found.capability });
  const replay = async (found: OpenLetter): Promise<void> => {
    const to = targets.get(found.fingerprint);
    if (to !== undefined && 'capability' in to && !(await maySendTo(to.capability))) return;
    if (!(await mayReplay(found.id))) return;
    const force = found.superseded && (await ask('Reason for replaying a superseded task'));
    if (found.superseded && force === undefined) return;
    await replayOne({ select: selectionOf(found), force, to }, resultOf('Replayed', found));
    changed();
  };
  const discard = async (found: OpenLetter): Promise<void> => {
    const reason = await ask(`Reason for permanently discarding ${found.id}`, { ok: 'Discard' });
    if (reason === undefined) return;
    await post('/api/v1/dead-letters/discard', resultOf('Discarded', found), { select: selectionOf(found), reason });
    unsaved.delete(found.id);
    changed();
  };
  if (letter.problem?.status === 404)
    return <p class="soft">This dead letter has been replayed or discarded. Choose another from the list.</p>;
  return (
    <WithData of={letter}>
      {(found) => (
        <div class="letter">
          {found.superseded && <SupersededNote superseded={found.superseded} />}
          <LetterInput key={found.id} letter={found} reload={letter.reload} />
          {found.notes?.map((note) => (
            <p key={note} class="soft">
              Note: {note}.
            </p>
          ))}
          <ErrorBox error={found.error} />
          <p class="actions left">
            <Action label={found.superseded ? 'Replay anyway…' : 'Replay only this one'} run={() => replay(found)} />
            <Action label="Discard only this one…" run={() => discard(found)} />
            {found.task !== undefined && <TaskLink id={found.task} />}
          </p>
          {found.history.length > 1 && <Attempts attempts={found.history} />}
          <Command>{`muster dlq show ${found.id}`}</Command>
        </div>
      )}
    </WithData>
  );
}

/** Names the workflow or other tree that the task belongs to. */
function TaskLink({ id }: { readonly id: string }) {
  const task = useLoad<Task>(`/api/v1/tasks/${encodeURIComponent(id)}?max_bytes=0`);
  const [top, ...below] = task.data?.path?.split(' / ') ?? [];
  return (
    <a class="button" href={at(['runs', id])}>
      {below.length === 0 ? 'View execution' : `View in ${top}`}
    </a>
  );
}
