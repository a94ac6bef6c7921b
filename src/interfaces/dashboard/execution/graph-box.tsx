// One box of the dependency graph: a task, a step, or the folded part of a fan-out.
import type { ExecutionNode } from '../../../modules/views/executions/contract.js';
import { Mark } from '../components.js';
import { costText, count, duration } from '../format.js';
import { BOX, type Point, sized } from './graph-layout.js';
import type { Box } from './graph-model.js';
import { amountIn } from './highlights.js';
import { KindIcon } from './kind-icon.js';
import { select } from './links.js';
import { countsText, statusOf } from './status.js';
import { hasBegun, type Item, isFailure, sum } from './tree.js';

interface BoxProps {
  readonly box: Box;
  readonly place: Point;
  /** The names of the boxes with an edge to this one, for screen readers. */
  readonly after: readonly string[];
  readonly unit: string | undefined;
  readonly isSelected: boolean;
  readonly isTabStop: boolean;
  readonly onUnfold: () => void;
}

/** A fold has the first of these marks that a member has. */
const URGENCY = ['dead', 'ask', 'run', 'hold', 'wait', 'done', 'off'] as const;

export function GraphBox({ box, place, after, unit, isSelected, isTabStop, onUnfold }: BoxProps) {
  const { id, name, members } = box;
  const item = members.length === 1 ? members[0] : undefined;
  const marks = new Set(members.map(({ node }) => statusOf(node)[0]));
  const mark = URGENCY.find((each) => marks.has(each)) ?? 'wait';
  const facts = item === undefined ? factsOfFold(members, unit) : factsOf(item, unit);
  const inner = item?.children.find(({ node }) => node.state === 'dead') ?? item?.children[0];
  return (
    <li
      class={`graph-box ${mark}${item === undefined ? ' fold' : ''}${members.some(isFailure) ? ' origin' : ''}`}
      style={{ left: `${place.x}px`, top: `${place.y}px`, ...sized(BOX) }}
    >
      <button
        type="button"
        data-box={id}
        tabIndex={isTabStop ? 0 : -1}
        aria-current={isSelected || undefined}
        aria-description={after.length === 0 ? undefined : `After ${after.join(', ')}`}
        title={item === undefined ? `${facts}. Select to show more of them.` : `${name}: ${facts}`}
        onClick={item === undefined ? onUnfold : () => select(item.node)}
      >
        <span>
          <Mark kind={mark} />
          <b>{name}</b>
          {item === undefined && <span>× {members.length.toLocaleString('en')}</span>}
          <KindIcon kind={item?.node.kind ?? 'fold'} />
        </span>
        <small>{facts}</small>
      </button>
      {inner !== undefined && (
        <button
          type="button"
          class="graph-open"
          tabIndex={isTabStop ? 0 : -1}
          aria-label={`Show ${count(item!.children.length, 'step')} of ${name}`}
          title={`Show its ${count(item!.children.length, 'step')}`}
          onClick={() => select(inner.node)}
        >
          {item!.children.length.toLocaleString('en', { notation: 'compact' })} ›
        </button>
      )}
    </li>
  );
}

const costIn = (cost: Item['cost'], unit = ''): string[] =>
  amountIn(cost, unit) > 0 ? [costText({ [unit]: amountIn(cost, unit) })] : [];

function factsOfFold(members: readonly Item[], unit: string | undefined): string {
  const states: Partial<Record<ExecutionNode['state'], number>> = {};
  for (const { node } of members) states[node.state] = (states[node.state] ?? 0) + 1;
  return [countsText(states), ...costIn(sum(members.map(({ cost }) => cost)), unit)].join(' · ');
}

function factsOf(item: Item, unit: string | undefined): string {
  const { node, from, to, cost } = item;
  if (isFailure(item) && node.error !== undefined) return `failed: ${node.error.message}`;
  if (!hasBegun(item)) return node.state === 'dead' ? 'did not run' : statusOf(node)[1];
  return [statusOf(node)[1], duration(to - from), ...costIn(cost, unit)].join(' · ');
}
