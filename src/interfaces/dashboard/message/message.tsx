// The parts of a message of the AI SDK: text, reasoning, tool calls, approvals, sub-agents, files and sources.
import { BUDGET, SUBTASK } from '../../../core/data/output/markers.js';
import { isToolPart, toolNameOf, type UiPart } from '../../../integrations/ai/web/builder.js';
import { Mark } from '../components.js';
import { count, type Mark as MarkKind } from '../format.js';
import { at } from '../router.js';
import { arranged, linkOf, type Placed, textOf } from './rules.js';
import { Folded, Tool } from './tool.js';

/** Only the end of a longer text, or of a message with more parts, is shown. */
const MAX_TEXT = 100_000;
const MAX_PARTS = 1000;
/** Deeper sub-agents are shown as data. */
const MAX_DEPTH = 8;

export const tailOf = (text: string): string => (text.length > MAX_TEXT ? `…${text.slice(-MAX_TEXT)}` : text);

export function Message({ parts, depth = 0 }: { readonly parts: readonly unknown[]; readonly depth?: number }) {
  const all = arranged(parts);
  const omitted = Math.max(0, all.length - MAX_PARTS);
  return (
    <div class="message">
      {omitted > 0 && <p class="soft">Not shown: {count(omitted, 'earlier part')}.</p>}
      {all.slice(omitted).map((placed, i) => (
        <Part key={omitted + i} {...placed} depth={depth} />
      ))}
    </div>
  );
}

function Part({ part, below, depth }: Placed & { readonly depth: number }) {
  const { type, text, title, filename, mediaType, url } = part;
  const data: Readonly<Record<string, unknown>> = Object(part.data);
  if (isToolPart(part)) return <Call part={part} below={below} depth={depth} />;
  if (type === 'data-agent' && Array.isArray(data.parts) && depth < MAX_DEPTH)
    return (
      <div class="sub-agent">
        <p class="soft">Sub-agent</p>
        <Message parts={data.parts} depth={depth + 1} />
      </div>
    );
  switch (type) {
    case 'text':
      return <p class="said">{tailOf(textOf(text))}</p>;
    case 'reasoning':
      return (
        <details>
          <summary>Reasoning</summary>
          <p class="said">{tailOf(textOf(text))}</p>
        </details>
      );
    case 'file':
    case 'reasoning-file':
      return <Reference kind="File" name={filename ?? mediaType} url={url} />;
    case 'source-url':
    case 'source-document':
      return <Reference kind="Source" name={title ?? filename ?? url} url={url} />;
    case 'data-approval':
      return (
        <p class="soft">
          {data.state === 'waiting' ? (
            <TaskLink task={data.task}>Awaiting approval</TaskLink>
          ) : (
            (DECISIONS.get(data.state) ?? `Approval ${textOf(data.state)}`)
          )}
        </p>
      );
    case BUDGET:
      return (
        <p class="soft">
          {data.state === 'waiting'
            ? `The budget asks for more: ${textOf(data.question)}`
            : `Budget ${textOf(data.state)}`}
        </p>
      );
    case SUBTASK:
      return (
        <p class="soft">
          <TaskLink task={data.task}>Subtask</TaskLink>
        </p>
      );
    case 'data-omitted':
      return (
        <p class="omitted">
          <Mark kind="alert" /> Omitted: {[data.mediaType, data.reason].map(textOf).join(' ')}
        </p>
      );
    case 'data-chunk':
      return <pre>{JSON.stringify(part.data)}</pre>;
    default:
      return (
        <div>
          <p class="soft">{type}</p>
          <Folded label="Data" value={part.data ?? part} />
        </div>
      );
  }
}

const DECISIONS: ReadonlyMap<unknown, string> = new Map([
  ['approved', 'Approved'],
  ['refused', 'Refused'],
]);

function Call({ part, below, depth }: Placed & { readonly depth: number }) {
  const [mark, note] = stateOf(part, below);
  return (
    <Tool
      mark={mark}
      name={toolNameOf(part)}
      input={part.input ?? part.rawInput}
      output={part.output}
      error={mark === 'dead' ? textOf(part.errorText) : undefined}
    >
      {below.map((each, i) => (
        <Part key={i} part={each} below={[]} depth={depth} />
      ))}
      {note !== undefined && <p class="soft">{note}</p>}
    </Tool>
  );
}

/** The icon of a call, and its state in words unless its result, error or approval gives it. */
function stateOf({ state, preliminary }: UiPart, below: readonly UiPart[]): readonly [MarkKind, string?] {
  const approval = Object(below.findLast(({ type }) => type === 'data-approval')?.data).state;
  if (state === 'output-available') return preliminary ? ['run', 'Preliminary result'] : ['done'];
  if (approval === 'refused' || approval === 'expired' || approval === 'withdrawn') return ['off'];
  if (state === 'output-error') return ['dead'];
  if (state === 'output-denied') return ['off', 'Refused'];
  if (state === 'approval-requested') return ['ask', 'Awaiting approval in the application'];
  return approval === 'waiting' ? ['ask'] : ['wait', 'No result'];
}

const TaskLink = ({ task, children }: { readonly task: unknown; readonly children: string }) =>
  typeof task === 'string' ? <a href={at(['runs', task])}>{children}</a> : <span>{children}</span>;

function Reference({ kind, name, url }: { readonly kind: string; readonly name: unknown; readonly url: unknown }) {
  const link = linkOf(url);
  const shown = textOf(name) || kind;
  return (
    <p>
      <span class="soft">{kind}</span>{' '}
      {link === undefined ? (
        shown
      ) : link.isDownload ? (
        <a href={link.href} download={shown}>
          {shown}
        </a>
      ) : (
        <>
          <a href={link.href} target="_blank" rel="noopener noreferrer">
            {shown}
          </a>{' '}
          {/* The name may pretend to be another site. */}
          {name !== url && <span class="soft">{new URL(link.href).host}</span>}
        </>
      )}
    </p>
  );
}
