// The forms that approve or refuse requests. Every decision in the dashboard is made here; reading.ts has the rule.
import type { ComponentChildren } from 'preact';
import { useReducer, useRef } from 'preact/hooks';
import { mayOperate } from '../api.js';
import { Action, ErrorMessage, formatTime } from '../components.js';
import { dropDrafts, useDraft } from '../drafts.js';
import { FormControls, useForm } from '../form/form.js';
import type { Draft } from '../form/model.js';
import { address, isReturn } from '../router.js';
import { isOfGraph, KIND_LABELS, type Request, wordingOf } from './answer.js';
import './approvals.css';
import { decide } from './decide.js';
import { mayRepeat, type Reading, readingOf } from './reading.js';

/** It is not the state of a component, because a screen may replace its panel without any action of the user. */
let reading: Reading | undefined;
/** The readings of the places that the user has left. */
const left = new Map<string, Reading>();

function placeOf({ path, query } = address.value): string {
  return JSON.stringify([path, ...['item', 'step', 'name'].map((name) => query.get(name))]);
}

address.subscribe((opened) => {
  const place = placeOf(opened);
  if (place === reading?.place) return;
  if (reading !== undefined) left.set(reading.place, reading);
  reading = isReturn ? left.get(place) : undefined;
});

const idOf = (request: Request): string =>
  JSON.stringify([request.kind === 'action' ? request.session : request.task, request.key]);

interface FormsProps {
  /** All open requests of what the screen shows. Render the component also if there are none. */
  readonly requests: readonly Request[];
  readonly onDecided: () => void;
  /** What to show if there is none. */
  readonly children?: ComponentChildren;
}

/** A form for each request. A screen has at most one of these components. */
export function ApprovalForms({ requests, onDecided, children }: FormsProps) {
  const [, render] = useReducer<number, void>((renders) => renders + 1, 0);
  const current = readingOf(reading, placeOf(), requests);
  reading = current;
  const enter = (state: Reading['state']): void => {
    // The questions may have changed while a decision was being sent.
    if (reading === current) reading = { ...current, state };
    render();
  };
  const answered = (): void => {
    enter('answered');
    onDecided();
  };
  if (requests.length === 0 && children !== undefined) return <>{children}</>;
  if (requests.length === 0)
    return current.state === 'changed' ? <p class="soft">The request that was shown here is no longer open.</p> : null;
  return (
    <>
      {current.state !== 'read' && mayOperate() && (
        <div class="approval changed" role="alert">
          <p>
            {current.state === 'changed'
              ? 'This is not the question that was shown here before. Read it before you decide.'
              : 'Your answer was sent.'}
          </p>
          <button type="button" onClick={({ detail }) => detail > 1 || enter('read')}>
            I have read it
          </button>
        </div>
      )}
      {requests.map((request) => (
        <ApprovalForm key={idOf(request)} request={request} isRead={current.state === 'read'} onDecided={answered} />
      ))}
    </>
  );
}

interface Props {
  readonly request: Request;
  readonly isRead: boolean;
  readonly onDecided: () => void;
}

function ApprovalForm(props: Props) {
  const { request } = props;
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
      {mayOperate() && <Controls {...props} />}
    </section>
  );
}

/** The last answer that was sent. If it is rejected, the form returns with it instead of the defaults. */
let sent: { readonly to: string; readonly draft: Draft } | undefined;

function Controls({ request, isRead, onDecided }: Props) {
  const { schema, needs_data: needsData = false, rejected } = request.kind === 'action' ? {} : request;
  const id = idOf(request);
  const form = useForm(schema, rejected !== undefined && sent?.to === id ? sent.draft : {}, {
    isOptional: !needsData,
    name: id,
  });
  const [comment, setComment] = useDraft(`${id} comment`, '');
  const commentField = useRef<HTMLTextAreaElement>(null);

  const send = async (isApproved: boolean): Promise<void> => {
    if (!isApproved && comment.trim() === '') {
      commentField.current?.focus();
      throw new Error('Give the reason for refusing.');
    }
    const data = isApproved && schema !== undefined ? form.take() : undefined;
    const seen = reading;
    const isSafe = (): boolean => mayRepeat(seen, reading);
    await decide(request, { isApproved, comment: comment.trim(), data }, isSafe, () => {
      sent = { to: id, draft: form.draft };
      dropDrafts(id, `${id} comment`);
      onDecided();
    });
  };
  return (
    <div class="schema">
      {request.kind === 'budget' && <p class="soft">To set other totals, enter them here.</p>}
      {schema !== undefined && <FormControls form={form} label="Answer, as JSON" />}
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
      {isRead && (
        <div class="actions left">
          <Action label="Approve" main shortcut="a" run={() => send(true)} />
          <Action label="Refuse" shortcut="x" run={() => send(false)} />
        </div>
      )}
    </div>
  );
}
