// The form that approves or refuses one request. The inbox and the task panel both use it.
import { useId, useRef, useState } from 'preact/hooks';
import { call, mayOperate } from '../api.js';
import { Action, ErrorMessage, formatTime } from '../components.js';
import { Fields } from '../fields.js';
import { fieldsOf, inputOf, jsonOf } from '../schema-form.js';
import { callOf, isOfGraph, KIND_LABELS, type Request, wordingOf } from './answer.js';
import './approvals.css';
import { recount } from './count.js';

interface Props {
  readonly request: Request;
  readonly onDecided: (isApproved: boolean) => void;
}

export function ApprovalForm({ request, onDecided }: Props) {
  const { text, input } = wordingOf(request);
  const { risk, rejected, expires_at: expiresAt } = request.kind === 'action' ? {} : request;
  return (
    <section class="approval" aria-label={text}>
      <p class="soft">
        {KIND_LABELS[request.kind]}
        {request.kind === 'question' && request.question !== undefined && !isOfGraph(request) && ` '${request.key}'`}
        {risk !== undefined && ` · risk ${risk}`}
        {expiresAt !== undefined && ` · expires ${formatTime(expiresAt)}`}
      </p>
      <p class="asked">{text}</p>
      {input !== undefined && <pre>{JSON.stringify(input, null, 2)}</pre>}
      {rejected !== undefined && <ErrorMessage>The last approval was rejected: {rejected}</ErrorMessage>}
      {mayOperate() && <Controls request={request} onDecided={onDecided} />}
    </section>
  );
}

function Controls({ request, onDecided }: Props) {
  const form = useId();
  const { schema, needs_data: needsData = false, risk } = request.kind === 'action' ? {} : request;
  const fields = fieldsOf(schema);
  const [typed, setTyped] = useState<Readonly<Record<string, string>>>(() =>
    Object.fromEntries((fields ?? []).map(({ name, value }) => [name, value])),
  );
  const [whole, setWhole] = useState('');
  const [comment, setComment] = useState('');
  const commentField = useRef<HTMLTextAreaElement>(null);
  const shown = JSON.stringify([request.question, risk]);
  const [seen, setSeen] = useState(shown);

  const dataOf = (): unknown => {
    if (fields === undefined) return whole.trim() === '' ? undefined : jsonOf('The answer', whole);
    return needsData || Object.values(typed).some(Boolean) ? inputOf(fields, typed) : undefined;
  };
  const decide = async (isApproved: boolean): Promise<void> => {
    if (!isApproved && comment.trim() === '') {
      commentField.current?.focus();
      throw new Error('Give the reason for refusing.');
    }
    const { path, body } = callOf(request, {
      isApproved,
      comment: comment.trim(),
      data: isApproved ? dataOf() : undefined,
    });
    const { approved, refused } = await call<{ approved?: boolean; refused?: boolean }>('POST', path, body);
    if (approved === false || refused === false)
      throw new Error('Nothing was decided: the question has changed, has expired or was already answered.');
    recount();
    onDecided(isApproved);
  };
  return (
    <div class="schema">
      {request.kind === 'budget' && <p class="soft">To set other totals, enter them here.</p>}
      {fields !== undefined && <Fields form={form} fields={fields} typed={typed} set={setTyped} />}
      {fields === undefined && schema !== undefined && (
        <label>
          Answer, as JSON that matches {JSON.stringify(schema)}
          <textarea class="mono" rows={3} value={whole} onInput={(event) => setWhole(event.currentTarget.value)} />
        </label>
      )}
      <label>
        {isOfGraph(request) && schema === undefined ? 'Answer' : 'Comment'}
        <textarea
          ref={commentField}
          rows={1}
          maxLength={1000}
          placeholder={`${isOfGraph(request) ? 'The answer for the graph' : 'A note'}, or the reason for refusing`}
          value={comment}
          onInput={(event) => setComment(event.currentTarget.value)}
        />
      </label>
      {seen === shown ? (
        // After the first click of a double click, another request may have moved under the pointer.
        <div key="decide" class="actions left" onClickCapture={(event) => event.detail > 1 && event.stopPropagation()}>
          <Action label="Approve" main shortcut="a" run={() => decide(true)} />
          <Action label="Refuse" shortcut="x" run={() => decide(false)} />
        </div>
      ) : (
        <div key="changed">
          <ErrorMessage>The question has changed since you opened it.</ErrorMessage>
          <button type="button" data-key="a" onClick={() => setSeen(shown)}>
            I have read it again
          </button>
        </div>
      )}
    </div>
  );
}
