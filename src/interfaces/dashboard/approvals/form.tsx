// The form that approves or refuses one request. The inbox and the task panel both use it.
import { useRef, useState } from 'preact/hooks';
import { call, mayOperate } from '../api.js';
import { Action, ErrorMessage, formatTime } from '../components.js';
import { FormControls, useForm } from '../form/form.js';
import type { Draft } from '../form/model.js';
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

/** The last answer that was sent. If it is rejected, the form returns with it instead of the defaults. */
let sent: { readonly to: string; readonly draft: Draft } | undefined;

function Controls({ request, onDecided }: Props) {
  const { task, schema, needs_data: needsData = false, risk, rejected } = request.kind === 'action' ? {} : request;
  const id = JSON.stringify([task, request.key]);
  const form = useForm(schema, rejected !== undefined && sent?.to === id ? sent.draft : {}, !needsData);
  const [comment, setComment] = useState('');
  const commentField = useRef<HTMLTextAreaElement>(null);
  const shown = JSON.stringify([request.question, risk, schema]);
  const [seen, setSeen] = useState(shown);

  const decide = async (isApproved: boolean): Promise<void> => {
    if (!isApproved && comment.trim() === '') {
      commentField.current?.focus();
      throw new Error('Give the reason for refusing.');
    }
    const { path, body } = callOf(request, {
      isApproved,
      comment: comment.trim(),
      data: isApproved && schema !== undefined ? form.take() : undefined,
    });
    const { approved, refused } = await call<{ approved?: boolean; refused?: boolean }>('POST', path, body);
    if (approved === false || refused === false)
      throw new Error('Nothing was decided: the question has changed, has expired or was already answered.');
    sent = { to: id, draft: form.draft };
    recount();
    onDecided(isApproved);
  };
  return (
    <div class="schema">
      {request.kind === 'budget' && <p class="soft">To set other totals, enter them here.</p>}
      {schema !== undefined && (
        <FormControls form={form} label={`Answer, as JSON that matches ${JSON.stringify(schema)}`} />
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
        <div key="decide" class="actions left">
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
