// One row of the timeline: a task, a step, or a folded fan-out.
import type { ExecutionNode } from '../../../modules/views/executions/contract.js';
import { Mark } from '../components.js';
import { duration, type Mark as MarkKind } from '../format.js';
import { between } from './axis.js';
import { barsOf } from './bars.js';
import { type Fold, isFold, titleOfFold } from './folds.js';
import { amountIn } from './highlights.js';
import { KindIcon } from './kind-icon.js';
import type { Row } from './rows.js';
import { countsText, hasEnded, statusOf } from './status.js';
import { hasBegun, type Item, isMark, type Tree } from './tree.js';
import type { Viewport } from './viewport.js';

/** In px. */
export const ROW_HEIGHT = 30;
const INDENT_PX = 16;
/** Deeper rows are not indented further, so that their names keep some room. */
const MAX_INDENTS = 8;
const COMPACT = { notation: 'compact', maximumSignificantDigits: 3 } as const;

/** What all rows share. */
export interface RowContext {
  readonly tree: Tree;
  readonly viewport: Viewport;
  readonly critical: ReadonlySet<Item> | undefined;
  /** The unit of the cost column. */
  readonly unit: string | undefined;
  readonly usd: Intl.NumberFormat;
}

interface RowProps extends RowContext {
  readonly row: Row;
  readonly index: number;
  readonly laneWidth: number;
  readonly isSelected: boolean;
  readonly isCursor: boolean;
  readonly onActivate: () => void;
  readonly onToggle: () => void;
  readonly onFit: () => void;
}

interface Description {
  readonly name: string;
  readonly kind: ExecutionNode['kind'] | 'fold';
  readonly mark: MarkKind;
  /** The state in words, unless the note gives it. */
  readonly state: string | undefined;
  /** Beside the name. */
  readonly detail: string | undefined;
  /** Beside the bars. */
  readonly note: string | undefined;
}

export function TimelineRow({ row, index, tree, viewport, critical, unit, usd, laneWidth, ...given }: RowProps) {
  const { entry, level, isOpen } = row;
  const { name, kind, mark, state, detail, note } = isFold(entry) ? describeFold(entry) : describe(entry, tree);
  const members = isFold(entry) ? entry.members : [entry];
  const isCritical = critical !== undefined && members.some((item) => critical.has(item));
  const attempts = isFold(entry) ? undefined : entry.node.attempts;
  const amount = unit === undefined ? 0 : amountIn(entry.cost, unit);
  const isParent = !isFold(entry) && entry.children.length > 0;
  const hasTime = members.some(hasBegun);
  const [left, right] = hasTime ? [Math.max(0, viewport.x(entry.from)), Math.min(1, viewport.x(entry.to))] : [0, 0];
  const place = note === undefined ? undefined : noteStyle(left, right);
  const isInLabel = note !== undefined && place === undefined;
  return (
    // biome-ignore lint/a11y/useFocusableInteractive lint/a11y/useKeyWithClickEvents: the tree has the focus and handles the keys.
    <div
      id={`row-${index}`}
      role="treeitem"
      class={`timeline-row is-${mark} ${given.isCursor ? 'is-cursor' : ''}`}
      style={{ top: `${index * ROW_HEIGHT}px`, height: `${ROW_HEIGHT}px` }}
      aria-level={level}
      aria-posinset={row.position}
      aria-setsize={row.siblings}
      aria-expanded={isOpen}
      aria-selected={given.isSelected}
      onClick={given.onActivate}
      onDblClick={given.onFit}
    >
      <div class="label">
        <span class="indent" style={{ width: `${Math.min(level - 1, MAX_INDENTS) * INDENT_PX}px` }} />
        <Twisty isOpen={isOpen} onToggle={given.onToggle} />
        <KindIcon kind={kind} />
        <span class="name" title={name}>
          {name}
        </span>{' '}
        <span class={isInLabel ? 'detail is-note' : 'detail'} title={isInLabel ? note : detail}>
          {isInLabel ? note : detail}
        </span>{' '}
        {attempts !== undefined && (
          <span class="attempt-count">
            {attempts} <span>attempts</span>
          </span>
        )}{' '}
        <Mark kind={mark} />
        <span class="hidden">
          {state}
          {isCritical && ', on the critical path'}
        </span>
      </div>
      <div class={`lane ${isParent ? 'of-parent' : ''}`}>
        {barsOf(entry, viewport, 1 / Math.max(laneWidth, 1)).map((bar, i) => (
          <i key={i} class={`span ${bar.style}`} style={between(bar.left, bar.right)} title={bar.title} />
        ))}
        {isCritical && !(isParent && isOpen) && left <= right && (
          <i class="span critical" style={between(left, right)} />
        )}
        {place !== undefined && (
          <span class="note" style={place}>
            <span title={note}>{note}</span>
          </span>
        )}
      </div>
      <span class="figure">{hasTime && (isFold(entry) || !isMark(entry.node)) && duration(entry.to - entry.from)}</span>
      {unit !== undefined && (
        <span class="figure cost">
          {amount > 0 && (unit === 'usd' ? usd.format(amount) : amount.toLocaleString('en', COMPACT))}
        </span>
      )}
    </div>
  );
}

/** On the side of the bars that has more room. undefined if neither has enough: a note never covers a bar. */
function noteStyle(from: number, to: number) {
  const [left, right] = [Math.min(from, 1), Math.max(to, 0)];
  if (Math.max(left, 1 - right) < 0.3) return undefined;
  return left > 1 - right ? { ...between(0, left), justifyContent: 'end' } : between(right, 1);
}

function Twisty({ isOpen, onToggle }: { readonly isOpen: boolean | undefined; readonly onToggle: () => void }) {
  if (isOpen === undefined) return <span class="twisty" />;
  const toggle = (event: Event): void => {
    event.stopPropagation();
    onToggle();
  };
  return (
    <span class="twisty" aria-hidden="true" onClick={toggle} onDblClick={(event) => event.stopPropagation()}>
      <svg viewBox="0 0 16 16" width="12" height="12" aria-hidden="true">
        <path d={isOpen ? 'M3 6l5 5 5-5' : 'M6 3l5 5-5 5'} />
      </svg>
    </span>
  );
}

function describe(item: Item, tree: Tree): Description {
  const { node } = item;
  const [mark, state] = statusOf(node);
  const note = noteOf(item, tree, state);
  const detail = node.kind === 'checkpoint' ? node.kind : (node.model ?? node.capability);
  return {
    name: node.name,
    kind: node.kind,
    mark,
    state: note === state ? undefined : state,
    detail: detail === node.name || detail === item.parent?.node.capability ? undefined : detail,
    note,
  };
}

/** What the bars cannot show: the error, or what the node waits for. */
function noteOf(item: Item, { byId }: Tree, state: string): string | undefined {
  const { node, children } = item;
  if (node.undone || (node.outcome ?? 'approved') !== 'approved') return state;
  if (node.error?.origin) return node.error.message;
  if (node.state === 'completed' || node.state === 'running') return undefined;
  if (hasEnded(node)) return hasBegun(item) && node.state === 'dead' ? undefined : state;
  // A child that has not ended says what its parent waits for.
  if (children.some((child) => !hasEnded(child.node))) return undefined;
  if (node.kind === 'undo' && !hasBegun(item)) return 'runs only on failure';
  const pending = (node.after ?? []).flatMap((id) => byId.get(id)?.node ?? []).filter((each) => !hasEnded(each));
  const names = pending.slice(0, 3).map(({ name }) => name);
  const more = pending.length > names.length ? ` and ${pending.length - names.length} more` : '';
  return pending.length === 0 ? state : `after ${names.join(', ')}${more}`;
}

const MARKS_BY_URGENCY: readonly MarkKind[] = ['dead', 'ask', 'run', 'hold', 'wait', 'no', 'late', 'done', 'off'];

function describeFold(fold: Fold): Description {
  const { members } = fold;
  const states: Partial<Record<ExecutionNode['state'], number>> = {};
  for (const { node } of members) states[node.state] = (states[node.state] ?? 0) + 1;
  const counts = countsText(states);
  const marks = new Set(members.map(({ node }) => statusOf(node)[0]));
  return {
    name: titleOfFold(fold),
    kind: 'fold',
    mark: MARKS_BY_URGENCY.find((mark) => marks.has(mark)) ?? 'off',
    state: undefined,
    detail: counts.includes(', ') ? counts : counts.replace(/^\S+/, 'all'),
    note: undefined,
  };
}
