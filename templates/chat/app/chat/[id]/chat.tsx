'use client';
import { useChat } from '@ai-sdk/react';
import { ChatError, chatTransport } from 'muster/chat/browser';
import { useEffect, useMemo, useState } from 'react';
import { type Message, Parts } from './parts.tsx';

const SUGGESTIONS = ['Where is order 1001?', 'Please refund order 1002', 'How do returns work?'];

export function Chat({ id }: { id: string }) {
  const transport = useMemo(() => chatTransport<Message>({ id }), [id]);
  const chat = useChat<Message>({ id, transport });
  // biome-ignore lint/correctness/useExhaustiveDependencies: `chat` is a new object in every render.
  useEffect(() => transport.follow(chat), [transport]);

  const [draft, setDraft] = useState('');
  const [problem, setProblem] = useState<Error>();
  const { messages, status } = chat;
  const isBusy = status === 'submitted' || status === 'streaming';
  // The status is 'ready' while the browser runs a tool.
  const hasOpenCall = messages.at(-1)?.parts.some((part) => 'state' in part && part.state === 'input-available');
  const waitsForStaff = messages.some(({ parts }) =>
    parts.some((part) => part.type === 'data-approval' && part.data.state === 'waiting' && !part.data.mayDecide),
  );
  // An answer that has failed shows its own error.
  const hasEnding = messages.at(-1)?.parts.at(-1)?.type === 'data-ending';
  // So does a message that was not sent, unless the route has given a reason.
  const isSent = transport.deliveryOf(messages.at(-1)?.id ?? '') === undefined;
  const error = problem ?? (hasEnding || (!isSent && !(chat.error instanceof ChatError)) ? undefined : chat.error);

  function run(action: Promise<void>) {
    setProblem(undefined);
    action.catch(setProblem);
  }

  return (
    <>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a keyboard must be able to scroll it. */}
      <div className="scroller" role="log" aria-label="Conversation" tabIndex={0}>
        <div className="messages">
          {transport.hasEarlier && (
            <button type="button" onClick={() => run(transport.loadEarlier())}>
              Show earlier messages
            </button>
          )}
          {transport.isLoaded && messages.length === 0 && (
            <div className="welcome">
              <h2>How can we help?</h2>
              {SUGGESTIONS.map((text) => (
                <button key={text} type="button" onClick={() => run(chat.sendMessage({ text }))}>
                  {text}
                </button>
              ))}
            </div>
          )}
          {messages.map(({ id, role, parts }) => (
            <article key={id} className={role} aria-label={role === 'user' ? 'You' : 'Support'}>
              <Parts
                parts={parts}
                onDecide={(approval, yes) => (yes ? transport.approve(approval) : transport.refuse(approval))}
              />
              {transport.deliveryOf(id) === 'sending' && <p className="note">Sending…</p>}
              {transport.deliveryOf(id) === 'unsent' && (
                <p className="unsent" role="alert">
                  Not sent{' '}
                  <button type="button" onClick={() => run(transport.resend(id))}>
                    Send again
                  </button>{' '}
                  <button type="button" onClick={() => transport.discard(id)}>
                    Discard
                  </button>
                </p>
              )}
            </article>
          ))}
          {isBusy && isSent && messages.at(-1)?.role === 'user' && (
            <p className="note">
              {waitsForStaff ? 'You get an answer once our staff have decided.' : 'Waiting for an answer…'}
            </p>
          )}
          {error && (
            <p className="error" role="alert">
              {error.message}
            </p>
          )}
          {!isBusy && isSent && messages.length > 0 && (
            <button type="button" className="quiet" onClick={() => run(chat.regenerate())}>
              Regenerate
            </button>
          )}
        </div>
      </div>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          run(chat.sendMessage({ text: draft }));
          setDraft('');
        }}
      >
        <input
          aria-label="Message"
          placeholder="Write a message"
          value={draft}
          onChange={(event) => setDraft(event.target.value)}
        />
        {(isBusy || hasOpenCall) && (
          <button type="button" onClick={() => run(chat.stop())}>
            {waitsForStaff ? 'Withdraw request' : 'Stop'}
          </button>
        )}
        <button type="submit" className="primary" disabled={draft.trim() === ''}>
          Send
        </button>
      </form>
    </>
  );
}
