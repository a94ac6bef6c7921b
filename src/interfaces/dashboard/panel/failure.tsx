// The error of a task or step, with its cause first, and the attempts that failed.
import type { ComponentChildren } from 'preact';
import { describeError } from '../../../base/errors/describe.js';
import type { PastAttempt } from '../../../core/tasks/contract.js';
import type { ExecutionNode } from '../../../modules/views/executions/contract.js';
import { Ago } from '../components.js';
import { linkTo } from '../execution/links.js';
import { duration } from '../format.js';
import { causesOf, type ShownError } from './causes.js';
import './panel.css';

interface FailureProps {
  readonly error: ShownError | undefined;
  /** The task or step at which the failure began. */
  readonly cause: ExecutionNode | undefined;
}

export function Failure({ error, cause }: FailureProps) {
  if (cause?.error === undefined) return error === undefined ? null : <ErrorBox error={error} />;
  return (
    <Box>
      <h3>
        Caused by <a href={linkTo(cause)}>{cause.name}</a>
      </h3>
      <Message error={cause.error} />
      {error !== undefined && <Folded label={`Passed on as ${error.code}`} error={error} />}
    </Box>
  );
}

export function ErrorBox({ error, title }: { readonly error: ShownError; readonly title?: string }) {
  const [innermost, ...around] = causesOf(error);
  return (
    <Box>
      {title !== undefined && <h3>{title}</h3>}
      <Message error={innermost} />
      {around.map((each, i) => (
        <Folded key={i} label={`Passed on as: ${each.message}`} error={each} />
      ))}
      {innermost.stack !== undefined && (
        <details>
          <summary>Stack</summary>
          <pre>{innermost.stack}</pre>
        </details>
      )}
    </Box>
  );
}

const Box = ({ children }: { readonly children: ComponentChildren }) => (
  <section class="failure" aria-label="Error">
    {children}
  </section>
);

const Message = ({ error: { code, message } }: { readonly error: ShownError }) => (
  <p class="quoted">
    <strong>{code}</strong> {message.startsWith(`${code}: `) ? message.slice(code.length + 2) : message}
  </p>
);

const Folded = ({ label, error }: { readonly label: string; readonly error: ShownError }) => (
  <details>
    <summary>{label}</summary>
    <pre>{[describeError(error), error.stack].join('\n\n').trim()}</pre>
  </details>
);

/** They have no numbers, because the stored ones also count each resumption after a wait. */
export function Attempts({ attempts }: { readonly attempts: readonly PastAttempt[] }) {
  if (attempts.length === 0) return null;
  return (
    <div class="part">
      <h3>Failed attempts</h3>
      <ul class="attempts">
        {attempts.map(
          ({ attempt: started, number: attempt = started, agent, error, started_at: from, ended_at: to }) => (
            <li key={`${attempt} ${to}`}>
              <span class="soft">
                <Ago at={to} /> on {agent}
                {from !== undefined && `, after ${duration(Date.parse(to) - Date.parse(from))}`}
              </span>
              <Message error={causesOf(error)[0]} />
            </li>
          ),
        )}
      </ul>
    </div>
  );
}
