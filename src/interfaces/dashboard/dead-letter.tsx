// One dead letter: its input, which can be edited before a replay, and the errors of its attempts.
import { useRef, useState } from 'preact/hooks';
import type { Task } from '../../core/queue/tasks/contract.js';
import type { ValueRef } from '../../core/queue/values/contract.js';
import { blobText, MAX_SHOWN_BYTES } from '../../core/queue/values/rules.js';
import type { showDeadLetter } from '../operations/dead-letters.js';
import { call, Problem } from './api.js';
import { Action, ask, Code, Command, WithData } from './components.js';
import { pretty } from './format.js';
import { useLoad } from './load.js';
import { Attempts, ErrorBox } from './panel/failure.js';
import { requireReplayed } from './replayed.js';
import { at } from './router.js';
import { SupersededNote } from './superseded.js';
import type { ResponseOf } from './types.js';

type OpenLetter = ResponseOf<typeof showDeadLetter>;

export function DeadLetterPanel({ id, reload }: { readonly id: string; readonly reload: () => void }) {
  const path = `/api/v1/dead-letters/${encodeURIComponent(id)}`;
  const letter = useLoad<OpenLetter>(`${path}?max_bytes=${MAX_SHOWN_BYTES}`);
  const [text, setText] = useState<string | undefined>(undefined);
  return (
    <WithData of={letter}>
      {(found) => (
        <div class="letter">
          {found.superseded && <SupersededNote superseded={found.superseded} />}
          <Input letter={found} path={path} reload={letter.reload} text={text} setText={setText} />
          {found.notes?.map((note) => (
            <p key={note} class="soft">
              Note: {note}.
            </p>
          ))}
          <ErrorBox error={found.error} />
          <p class="actions left">
            <Action
              label={found.superseded ? 'Replay anyway…' : 'Replay only this one'}
              run={async () => {
                if (text !== undefined) throw new Problem(0, 'NOT_SAVED', 'Save the input first, or cancel the edit.');
                const select = { ids: [found.id], tenant: found.tenant, capability: found.capability };
                const force = found.superseded && (await ask('Reason for replaying a superseded task'));
                if (found.superseded && force === undefined) return;
                requireReplayed(await call('POST', '/api/v1/dead-letters/replay', { select, force }));
                reload();
              }}
            />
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
      {below.length === 0 ? 'View run' : `View in ${top}`}
    </a>
  );
}

interface InputProps {
  readonly letter: OpenLetter;
  readonly path: string;
  readonly reload: () => void;
  /** The unsaved edit; undefined when not editing. */
  readonly text: string | undefined;
  readonly setText: (text: string | undefined) => void;
}

function Input({ letter, path, reload, text, setText }: InputProps) {
  const { edits } = letter;
  // The edit count when editing began. The dead letter keeps reloading while the user types.
  const read = useRef(0);
  if (text === undefined) read.current = edits.length;
  const payload = payloadOf('body' in letter ? letter.body : undefined);
  if (payload === undefined) return <p class="soft">The message is not text, so it is not shown.</p>;
  if (typeof payload !== 'string')
    return (
      <>
        <Code label="Input">{blobText(payload)}</Code>
        <Command>{`muster dlq edit ${letter.id}`}</Command>
      </>
    );
  if (text === undefined)
    return (
      <>
        <Code label={edits.length === 0 ? 'Input' : 'Input, as edited'}>{payload}</Code>
        <p class="actions left">
          <button type="button" onClick={() => setText(payload)}>
            Edit the input
          </button>
        </p>
      </>
    );
  const save = async (force?: string): Promise<void> => {
    const given = { input: parse(text), edits_read: read.current, ...(force !== undefined && { force }) };
    await call('PATCH', path, given);
    setText(undefined);
    reload();
  };
  return (
    <div>
      <label for="input">
        <h3>Input for the next replay</h3>
      </label>
      <textarea
        id="input"
        class="mono"
        rows={Math.min(30, text.split('\n').length + 2)}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      <p class="actions left">
        <Action label="Save" main run={() => save()} />
        <Action
          label="Save despite schema errors…"
          run={async () => {
            const reason = await ask('Reason for overriding the schema');
            if (reason !== undefined) await save(reason);
          }}
        />
        <button type="button" onClick={() => setText(undefined)}>
          Cancel
        </button>
      </p>
    </div>
  );
}

/** The task's parameters or their reference, or the whole message if it is not a task. */
function payloadOf(body: string | undefined): string | ValueRef | undefined {
  if (body === undefined) return undefined;
  try {
    const { parameters, parameters_blob } = JSON.parse(body) as { parameters?: unknown; parameters_blob?: ValueRef };
    if (parameters === null && typeof parameters_blob?.size === 'number') return parameters_blob;
    return parameters === undefined ? pretty(body) : JSON.stringify(parameters, null, 2);
  } catch {
    return body;
  }
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new Problem(0, 'NO_JSON', `This is not valid JSON: ${(error as Error).message}`);
  }
}
