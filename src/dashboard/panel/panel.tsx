// The task panel: the reason for the task's state, the available actions and all details.
import type { PastAttempt } from '../../features/tasks/contract.js';
import { countedAttempt } from '../../features/tasks/rules/attempt-count.js';
import type { ShownTask, WhyAction, WhyAnswer } from '../../features/tasks/views/contract.js';
import type { ThreadRecord } from '../../features/threads/contract.js';
import { blobText, MAX_SHOWN_BYTES } from '../../features/values/rules.js';
import type { WorkflowState } from '../../features/workflows/contract.js';
import type { listMessages } from '../../operations/threads.js';
import {
  Action,
  Ago,
  AnswerButton,
  ask,
  CloseBreaker,
  Code,
  Command,
  Elapsed,
  Mark,
  post,
  WithData,
} from '../components.js';
import { duration, markOf, patternOf, titleOf } from '../format.js';
import { useLoad } from '../load.js';
import { at } from '../router.js';
import type { Page, ResponseOf } from '../types.js';
import { pathOf, useWorkflow } from '../workflow.js';
import { Logs, Output } from './output.js';

const ENDED = ['completed', 'dead', 'cancelled'];

interface PanelProps {
  readonly task: string;
  /** The number of a step in the task's timeline. */
  readonly step?: number | undefined;
}

export function Panel({ task: id }: PanelProps) {
  const path = `/api/v1/tasks/${encodeURIComponent(id)}`;
  const task = useLoad<ShownTask>(`${path}?max_bytes=${MAX_SHOWN_BYTES}`);
  const why = useLoad<WhyAnswer>(`${path}/why`);
  const workflows = useWorkflow(id);
  const [workflow] = workflows.data?.items ?? [];
  const reload = (): void => {
    task.reload();
    why.reload();
    workflows.reload();
  };
  return (
    <aside class="panel" aria-label="Selected task">
      <WithData of={task}>
        {(found) => {
          const [mark, word] = markOf(found.status, found.waiting_for);
          const pattern = patternOf(found);
          return (
            <>
              <h2>
                <Mark kind={mark} /> {titleOf(found)} <span class="soft">{word}</span>
              </h2>
              <WithData of={why}>
                {({ plain, action }) => (
                  <>
                    <p class="why">{plain}</p>
                    <p class="actions left">
                      {action !== undefined && <SuggestedAction action={action} reload={reload} />}
                      {eventsOf(found).map((event) => (
                        <Send key={event} id={id} event={event} reload={reload} />
                      ))}
                      {!ENDED.includes(found.status) && (
                        <>
                          {workflow !== undefined && <Pause workflow={workflow} reload={reload} />}
                          <Action
                            label={workflow === undefined ? 'Cancel task' : 'Cancel workflow'}
                            confirm
                            run={() =>
                              post(workflow === undefined ? `${path}/cancel` : `${path}/tree/cancel`).then(reload)
                            }
                          />
                        </>
                      )}
                    </p>
                  </>
                )}
              </WithData>
              <Facts task={found} isWorkflow={workflow !== undefined} />
              <Attempts attempts={found.attempts} />
              {found.error !== undefined && (
                <Failure error={found.error} isKnown={found.attempts.at(-1)?.error.message === found.error.message} />
              )}
              <Output key={`output ${id}`} id={id} isEnded={ENDED.includes(found.status)} />
              <Logs key={`logs ${id}`} id={id} isEnded={ENDED.includes(found.status)} />
              <Json label="Input" value={pattern === undefined ? found.parameters : pattern.input} />
              {found.parameters_blob && <Code label="Input">{blobText(found.parameters_blob)}</Code>}
              <Json label="Pattern" value={pattern?.pattern} />
              <Json label="Result" value={found.result} />
              {found.result_blob && <Code label="Result">{blobText(found.result_blob)}</Code>}
              <Messages task={found.id} />
              <Command>{`muster ${workflow === undefined ? 'task show' : 'workflow steps'} ${found.id}`}</Command>
            </>
          );
        }}
      </WithData>
    </aside>
  );
}

/** The events that a workflow is waiting for, excluding internal ones, which start with '#'. */
const eventsOf = ({ waiting_for: targets }: ShownTask): readonly string[] =>
  targets.flatMap((target) => /^#event:([^#].*)$/s.exec(target)?.[1] ?? []);

interface SendProps {
  readonly id: string;
  readonly event: string;
  readonly reload: () => void;
}

function Send({ id, event, reload }: SendProps) {
  const send = async (): Promise<void> => {
    const text = await ask(`Data for the event '${event}', as JSON (optional)`, {
      kind: 'json',
      ok: 'Send',
    });
    if (text === undefined) return;
    const data = text === '' ? {} : { data: JSON.parse(text) };
    await post(`${pathOf(id)}/events`, { event, ...data }).then(reload);
  };
  return <Action label={`Send '${event}'…`} main run={send} />;
}

function Pause({ workflow, reload }: { readonly workflow: WorkflowState; readonly reload: () => void }) {
  const [label, what] = workflow.paused ? ['Resume', 'resume'] : ['Pause', 'pause'];
  return (
    <Action
      key={what}
      label={label!}
      main={workflow.paused}
      run={() => post(`${pathOf(workflow.workflow_id)}/${what}`).then(reload)}
    />
  );
}

/** The button for the suggested action. */
function SuggestedAction({ action, reload }: { readonly action: WhyAction; readonly reload: () => void }) {
  const doing = (path: string, body?: unknown) => () => post(path, body).then(reload);
  switch (action.do) {
    case 'approve': {
      const path = `/api/v1/tasks/${encodeURIComponent(action.task)}`;
      // '#approval' targets the approval before the task runs, not one that its handler has requested since.
      const key = { key: action.key ?? '#approval', question: action.question };
      return (
        <>
          <Action label="Approve" main shortcut="a" run={doing(`${path}/approve`, key)} />
          {action.key !== undefined && (
            <AnswerButton path={`${path}/approve`} approval={action.key} question={action.question} reload={reload} />
          )}
          <Action
            label="Refuse…"
            run={async () => {
              const reason = await ask('Reason for refusing');
              if (reason !== undefined) await doing(`${path}/refuse`, { ...key, reason })();
            }}
          />
        </>
      );
    }
    case 'replay':
      return (
        <a class="button" href={at(['failures'], { letter: action.letter })}>
          Inspect and replay
        </a>
      );
    case 'resume':
      return (
        <Action
          label={`Resume ${action.capability}`}
          main
          run={doing(`/api/v1/queues/${encodeURIComponent(action.capability)}/resume`)}
        />
      );
    case 'close_breaker':
      return <CloseBreaker breaker={action.breaker} reload={reload} />;
    case 'undrain':
      return (
        <Action
          label={`Undrain ${action.agent}`}
          run={doing(`/api/v1/agents/${encodeURIComponent(action.agent)}/undrain`)}
        />
      );
    default:
      return null;
  }
}

/** Messages that agents and people exchanged about the task, for example during a handoff. */
function Messages({ task }: { readonly task: string }) {
  const threads = useLoad<Page<ThreadRecord>>(`/api/v1/collaboration/threads?task=${encodeURIComponent(task)}&limit=5`);
  return (
    <>
      {threads.data?.items.map((thread) => (
        <Thread key={thread.id} thread={thread} />
      ))}
    </>
  );
}

function Thread({ thread: { id, subject } }: { readonly thread: ThreadRecord }) {
  const messages = useLoad<ResponseOf<typeof listMessages>>(`/api/v1/collaboration/threads/${id}/messages?limit=100`);
  return (
    <div>
      <h3>{subject}</h3>
      <ul class="plain">
        {messages.data?.items.map(({ id: message, from, text, sent_at: at }) => (
          <li key={message}>
            <b>{from}</b> {text}{' '}
            <span class="soft">
              <Ago at={at} />
            </span>
          </li>
        ))}
      </ul>
    </div>
  );
}

interface FactsProps {
  readonly task: ShownTask;
  /** A workflow starts a new attempt after each long wait, so its attempt number does not indicate failures. */
  readonly isWorkflow: boolean;
}

function Facts({ task, isWorkflow }: FactsProps) {
  const { capability, agent, attempt, max_attempts, priority, submitted_at, started_at, finished_at, progress } = task;
  return (
    <dl class="facts">
      <dt>Capability</dt>
      <dd>
        <a href={at(['work'], { capability })}>{capability}</a>
      </dd>
      {task.parent !== undefined && (
        <>
          <dt>Parent</dt>
          <dd class="mono">
            <a href={at(['runs', task.parent])}>{task.parent}</a>
          </dd>
        </>
      )}
      {task.root !== undefined && (
        <>
          <dt>Root</dt>
          <dd class="mono">
            <a href={at(['runs', task.root])}>{task.root}</a>
          </dd>
        </>
      )}
      {(task.root !== undefined || isWorkflow) && (
        <>
          <dt>Tree</dt>
          <dd>
            <a href={at(['work'], { root: task.root ?? task.run })}>List its tasks</a>
          </dd>
        </>
      )}
      {task.labels !== undefined && (
        <>
          <dt>Labels</dt>
          <dd>
            {Object.entries(task.labels).map(([name, value]) => (
              <a key={name} class="chip" href={at(['work'], { list: 'tasks', label: `${name}=${value}` })}>
                {name}: {value}
              </a>
            ))}
          </dd>
        </>
      )}
      {agent !== undefined && (
        <>
          <dt>Agent</dt>
          <dd class="mono">{agent}</dd>
        </>
      )}
      <dt>{isWorkflow ? 'Attempts' : 'Attempt'}</dt>
      <dd>
        {attempt === 0
          ? `none yet, at most ${max_attempts}`
          : isWorkflow
            ? `${task.failed_attempts} of ${max_attempts} failed`
            : `${countedAttempt(task)} of ${max_attempts}`}
      </dd>
      <dt>Priority</dt>
      <dd>{priority}</dd>
      <dt>Submitted</dt>
      <dd>
        <Ago at={submitted_at} />
      </dd>
      {started_at !== undefined && (
        <>
          <dt>{finished_at === undefined ? 'Running for' : 'Ran for'}</dt>
          <dd>
            <Elapsed from={started_at} to={finished_at} />
          </dd>
        </>
      )}
      {progress !== undefined && (
        <>
          <dt>Progress</dt>
          <dd>
            <progress max="1" value={progress.fraction} aria-label="Progress" /> {progress.note}
          </dd>
        </>
      )}
      {task.locks !== undefined && (
        <>
          <dt>Locks</dt>
          <dd>{task.locks.join(', ')}</dd>
        </>
      )}
    </dl>
  );
}

export function Attempts({ attempts }: { readonly attempts: readonly PastAttempt[] }) {
  if (attempts.length === 0) return null;
  return (
    <div>
      <h3>Failed attempts</h3>
      <ol class="attempts">
        {attempts.map(({ attempt, agent, error, started_at: from, ended_at: to }) => (
          <li key={`${attempt} ${to}`} value={attempt}>
            <strong>{error.code}</strong> on <span class="mono">{agent}</span>
            {from !== undefined && `, after ${duration(Date.parse(to) - Date.parse(from))}`}
            <span class="quoted">{error.message}</span>
          </li>
        ))}
      </ol>
    </div>
  );
}

interface FailureProps {
  readonly error: PastAttempt['error'];
  /** The last attempt, shown above, has the same message. */
  readonly isKnown: boolean;
}

export function Failure({ error: { code, message, stack }, isKnown }: FailureProps) {
  return (
    <div class="failure">
      {!isKnown && (
        <>
          <h3>{code}</h3>
          <p class="quoted">{message}</p>
        </>
      )}
      {stack !== undefined && (
        <details>
          <summary>Stack</summary>
          <pre>{stack}</pre>
        </details>
      )}
    </div>
  );
}

const Json = ({ label, value }: { readonly label: string; readonly value: unknown }) =>
  value === undefined ? null : <Code label={label}>{JSON.stringify(value, null, 2)}</Code>;
