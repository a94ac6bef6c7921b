// The input of a dead letter, and its editor. As in the API, that is the parameters of a task, or else the whole message.

import { useState } from 'preact/hooks';
import { quoteLongNumbers } from '../../base/json/parse.js';
import type { ValueRef } from '../../core/data/values/contract.js';
import { blobText } from '../../core/data/values/rules.js';
import type { Task } from '../../core/tasks/contract.js';
import type { CapabilityOffer } from '../../modules/views/offers/contract.js';
import type { showDeadLetter } from '../operations/dead-letters.js';
import { call, mayOperate } from './api.js';
import { Action, ask, Code, Command } from './components.js';
import { FormControls, TextControl, useForm } from './form/form.js';
import type { Draft } from './form/model.js';
import { isJson, jsonIn, messageText } from './form/values.js';
import { mayReadOffers, offerUrl } from './known-capability.js';
import { targets, unsaved } from './letter-actions.js';
import { useLoad } from './load.js';
import { report } from './result.js';
import type { ResponseOf } from './types.js';

export type OpenLetter = ResponseOf<typeof showDeadLetter>;

export function LetterInput({ letter, reload }: { readonly letter: OpenLetter; readonly reload: () => void }) {
  const { id, task, capability, edits } = letter;
  const [isEditing, setEditing] = useState(unsaved.has(id));
  // A replay keeps the task on its release, unless the form of its cause names another target.
  const isMoved = targets.has(letter.fingerprint);
  const isChecked = task !== undefined && mayReadOffers();
  const stored = useLoad<Task>(isChecked ? `/api/v1/tasks/${encodeURIComponent(task)}?max_bytes=0` : undefined);
  const url = offerUrl(capability, { ...stored.data, ...(isMoved && { pinned: undefined }) });
  // A dead letter may outlive its task.
  const offer = useLoad<CapabilityOffer>((stored.data ?? stored.problem) && url);
  if (!('body' in letter)) return <p class="soft">The message is not text, so it is not shown.</p>;
  const { parameters, parameters_blob: blob }: { parameters?: unknown; parameters_blob?: ValueRef } =
    task !== undefined && isJson(letter.body) ? Object(JSON.parse(quoteLongNumbers(letter.body))) : {};
  const noun = task === undefined ? 'message' : 'input';
  const text = task === undefined ? messageText(letter.body) : JSON.stringify(parameters ?? {}, null, 2);
  if (blob !== undefined)
    return (
      <>
        <Code label="Input">{blobText(blob)}</Code>
        <Command>{`muster dlq edit ${id}`}</Command>
      </>
    );
  if (isEditing)
    return (
      <Editor
        letter={letter}
        schema={offer.data?.parameters}
        first={task === undefined ? { json: text } : { start: parameters ?? {} }}
        onEnd={() => {
          unsaved.delete(id);
          setEditing(false);
          reload();
        }}
      />
    );
  return (
    <>
      <Code label={`${task === undefined ? 'Message' : 'Input'}${edits.length === 0 ? '' : ', as edited'}`}>
        {text}
      </Code>
      {mayOperate() && (
        <p class="actions left">
          <button type="button" onClick={() => setEditing(true)}>
            Edit the {noun}
          </button>
        </p>
      )}
    </>
  );
}

interface EditorProps {
  readonly letter: OpenLetter;
  readonly schema: unknown;
  readonly first: Draft;
  readonly onEnd: () => void;
}

function Editor({ letter: { id, task, fingerprint, edits }, schema, first, onEnd }: EditorProps) {
  // The dead letter keeps reloading while the user types.
  const [begun] = useState(unsaved.get(id) ?? { draft: first, editsRead: edits.length });
  const { editsRead } = begun;
  const form = useForm(schema, begun.draft);
  const setDraft = (draft: Draft): void => {
    unsaved.set(id, { id, task, fingerprint, draft, editsRead });
    form.setDraft(draft);
  };
  // A message is saved as the text that is displayed, so it need not be JSON unless it was.
  const wasJson = task === undefined && isJson(first.json!);
  const messageProblem: string | undefined = wasJson ? Object(jsonIn(form.json)).problem : undefined;
  const inputOf = (isForced: boolean): unknown => {
    if (task !== undefined) return form.take(isForced);
    if (wasJson && !isForced && !isJson(form.json)) throw new Error('Nothing was saved. Correct the message.');
    return form.json;
  };
  const save = async (isForced: boolean): Promise<void> => {
    const input = inputOf(isForced);
    const force = isForced ? await ask('Reason for overriding the schema') : undefined;
    if (isForced && force === undefined) return;
    await call('PATCH', `/api/v1/dead-letters/${encodeURIComponent(id)}`, { input, edits_read: editsRead, force });
    report({ text: `Saved the correction of ${task ?? id}. It applies to the next replay.` });
    onEnd();
  };
  return (
    <div class="schema">
      {task === undefined ? (
        <TextControl
          label="Message for the next replay"
          text={form.json}
          set={(json) => setDraft({ json })}
          problem={messageProblem}
        />
      ) : (
        <FormControls
          form={{ ...form, setDraft }}
          label="Input for the next replay"
          heading="Input for the next replay"
        />
      )}
      <p class="actions left">
        <Action label="Save" main run={() => save(false)} />
        <Action label="Save despite schema errors…" run={() => save(true)} />
        <button type="button" onClick={onEnd}>
          Cancel
        </button>
      </p>
    </div>
  );
}
