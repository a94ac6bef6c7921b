// The streamed output and the log of a task. Both are polled from a cursor, since writing them emits no event.

import type { ComponentChildren } from 'preact';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { ChunkEntry, StreamEntry } from '../../../core/data/output/contract.js';
import type { LogLine } from '../../../core/data/output/logs/contract.js';
import { droppedText, fieldsText } from '../../../core/data/output/logs/text.js';
import type { Task } from '../../../core/tasks/contract.js';
import { isUiChunk } from '../../../integrations/ai/web/ui-chunk.js';
import { nextRequest, taskRequests } from '../../../modules/views/details/requests.js';
import { get, Problem } from '../api.js';
import { Message, tailOf } from '../message/message.js';
import { partsOf } from '../message/output.js';
import { isTenant } from '../scope/scope.js';
import './output.css';
import { saved } from '../saved.js';
import type { Page } from '../types.js';

const POLL_MS = 1000;
const MAX_LINES = 1000;

interface Props {
  readonly id: string;
  readonly isEnded: boolean;
  /** Shows only what the code of this step wrote. */
  readonly step?: string | undefined;
}

/** Folds the pages of a channel into a list. */
function useChannel<Entry extends { readonly type: string; readonly step?: string }, Item>(
  { id, isEnded, step }: Props,
  channel: 'chunks' | 'logs',
  fold: (items: readonly Item[], entries: readonly Entry[]) => readonly Item[],
): { readonly items: readonly Item[]; readonly problem?: Problem } {
  const [state, setState] = useState<{ items: readonly Item[]; problem?: Problem }>({ items: [] });
  const cursor = useRef<string | undefined>(undefined);
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout> | undefined;
    let isStopped = false;
    // The last lines of a cancelled task are stored shortly after its end.
    let pollsLeft = isEnded ? 1 : Number.POSITIVE_INFINITY;
    const load = async (): Promise<void> => {
      const first = taskRequests(id)[channel];
      const { path } = cursor.current === undefined ? first : nextRequest(first, cursor.current);
      const page = await get<Page<Entry> & { readonly more: boolean }>(path).catch((error: Problem) => error);
      if (isStopped) return;
      if (page instanceof Problem) {
        if (page.status === 410) setState({ items: [], problem: page });
        // Other errors are shown by the panel, which loads the same task.
        else if (page.status !== 404) timer = setTimeout(load, POLL_MS);
        return;
      }
      cursor.current = page.next;
      const own = page.items.filter((entry) => step === undefined || entry.type === 'reset' || entry.step === step);
      if (own.length > 0) setState(({ items }) => ({ items: fold(items, own) }));
      if (page.more) void load();
      else if (saved === undefined && pollsLeft-- > 0) timer = setTimeout(load, POLL_MS);
    };
    void load();
    return () => {
      isStopped = true;
      clearTimeout(timer);
    };
  }, [id, isEnded]);
  return state;
}

interface TailProps {
  readonly label: string;
  /** Beside the heading. */
  readonly control?: ComponentChildren;
  readonly children: ComponentChildren;
}

/** A box that stays at its end as it grows, unless the user has scrolled up. */
function Tail({ label, control, children }: TailProps) {
  const box = useRef<HTMLElement>(null);
  const isAtEnd = useRef(true);
  useLayoutEffect(() => {
    if (isAtEnd.current) box.current?.scrollTo(0, box.current.scrollHeight);
  });
  const onScroll = (): void => {
    const { scrollHeight, scrollTop, clientHeight } = box.current!;
    isAtEnd.current = scrollHeight - scrollTop - clientHeight < 8;
  };
  return (
    <div class="code tail">
      <h3>{label}</h3>
      {control}
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a box that scrolls must be reachable with the keyboard. */}
      <section ref={box} tabIndex={0} aria-label={label} onScroll={onScroll}>
        {children}
      </section>
    </div>
  );
}

function withEntries(before: readonly ChunkEntry[], entries: readonly StreamEntry[]): ChunkEntry[] {
  const discarded = new Set(entries.flatMap((entry) => (entry.type === 'reset' ? entry.discard : [])));
  const chunks = entries.filter((entry) => entry.type === 'chunk');
  return [...before, ...chunks].filter(({ segment }) => !discarded.has(segment));
}

export function Output({ task, step }: { readonly task: Task; readonly step?: string }) {
  const { id, status } = task;
  const end = status === 'completed' || status === 'dead' || status === 'cancelled' ? status : undefined;
  const { items, problem } = useChannel({ id, isEnded: end !== undefined, step }, 'chunks', withEntries);
  const [isRaw, setRaw] = useState(false);
  const parts = useMemo(() => {
    if (step === undefined) return partsOf(id, items, end);
    // The other chunks of a tool call are in other steps, so a step neither ends a call nor shows a lone result.
    return partsOf(id, items, undefined).filter(({ type, data }) => type !== 'data-chunk' || !isUiChunk(data));
  }, [items, end]);
  if (problem !== undefined)
    return (
      <Tail label="Output">
        <p class="soft">{problem.message}</p>
      </Tail>
    );
  if (parts.length === 0) return null;
  const toggle = (
    <button type="button" class="small" onClick={() => setRaw(!isRaw)}>
      {isRaw ? 'Show the message' : 'Show raw chunks'}
    </button>
  );
  return (
    <Tail label="Output" control={toggle}>
      {isRaw ? (
        <pre>{tailOf(items.map(({ data }) => JSON.stringify(data)).join('\n'))}</pre>
      ) : (
        // Without a model, the text may be the output of a program.
        <div class={items.some(({ data }) => isUiChunk(data)) ? '' : 'quoted'}>
          <Message parts={parts} />
        </div>
      )}
    </Tail>
  );
}

function withLines(before: readonly LogLine[], lines: readonly LogLine[]): LogLine[] {
  const all = [...before, ...lines];
  // A count includes all earlier lines, so only the last one matters.
  const counted = Math.max(
    0,
    all.findLastIndex(({ dropped }) => dropped !== undefined),
  );
  const from = Math.max(counted, all.length - MAX_LINES);
  const dropped = (all[counted]!.dropped ?? 0) + from - counted;
  return dropped === 0 ? all : [{ ...all[from]!, dropped }, ...all.slice(from + 1)];
}

/** `hasWaited`: the task was resumed after a wait, so the numbers of its attempts do not count failures. */
export const Logs = (props: LogsProps) => (isTenant() ? null : <LogLines {...props} />);

type LogsProps = Props & { readonly hasWaited: boolean };

function LogLines({ hasWaited, ...props }: LogsProps) {
  const { items } = useChannel(props, 'logs', withLines);
  if (items.length === 0) return null;
  return (
    <Tail label="Logs">
      <ol class="log">
        {items.map((line, i) => (
          <li key={line.cursor}>
            {line.dropped !== undefined && <p class="soft">{droppedText(line.dropped)}</p>}
            {line.attempt !== (items[i - 1]?.attempt ?? (hasWaited ? line.attempt : 1)) && (
              <p class="soft">
                {hasWaited ? 'Continued' : `Attempt ${line.attempt}`} on {line.agent}
              </p>
            )}
            <pre>
              <time class="soft" dateTime={line.at} title={line.at}>
                {new Date(line.at).toLocaleTimeString('en', { hourCycle: 'h23' })}
              </time>{' '}
              <span class={`level-${line.level}`}>{line.level}</span>{' '}
              {line.step !== props.step && line.step !== undefined && <span class="soft">[{line.step}] </span>}
              {line.message} <span class="soft">{fieldsText(line)}</span>
            </pre>
          </li>
        ))}
      </ol>
    </Tail>
  );
}
