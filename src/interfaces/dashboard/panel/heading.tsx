// The top of the panel: where the selected task or step is, its name and state, and its main figures.
import type { Amounts } from '../../../core/policies/budgets/contract.js';
import { Mark } from '../components.js';
import { linkTo } from '../execution/links.js';
import { sum } from '../execution/tree.js';
import { costText, duration, type Mark as MarkKind } from '../format.js';
import { type Context, timeIn } from './context.js';

interface HeadingProps {
  readonly name: string;
  readonly state: readonly [MarkKind, string];
  readonly context: Context | undefined;
}

export function Heading({ name, state: [mark, word], context }: HeadingProps) {
  const ancestors = context?.ancestors ?? [];
  return (
    <>
      {ancestors.length > 0 && (
        <ol class="ancestors" aria-label="Ancestors">
          {ancestors.map((node) => (
            <li key={node.id}>
              <a href={linkTo(node)}>{node.name}</a>
            </li>
          ))}
        </ol>
      )}
      <h2>
        <Mark kind={mark} /> {name} <span class="soft">{word}</span>
      </h2>
    </>
  );
}

interface FiguresProps {
  readonly context: Context | undefined;
  readonly attempts: string | undefined;
  /** Shown if the execution does not list the node. */
  readonly cost?: Amounts | undefined;
}

export function Figures({ context, attempts, cost: own = {} }: FiguresProps) {
  const time = (...kinds: Parameters<typeof timeIn>[1][]): string | undefined => {
    const ms = context && timeIn(context.node, ...kinds);
    return ms ? duration(ms) : undefined;
  };
  const { usd, tokens, ...others } =
    context === undefined ? own : sum([context.node, ...context.descendants].map(({ cost }) => cost ?? {}));
  const isSum = context?.descendants.some(({ cost }) => cost !== undefined);
  const figures = [
    ['Ran', time('running')],
    ['Queued', time('queued')],
    ['Waited', time('waiting', 'retry_delay')],
    ['Attempts', attempts],
    [isSum ? 'Total cost' : 'Cost', costText({ ...(usd !== undefined && { usd }), ...others })],
    ['Tokens', tokens?.toLocaleString('en')],
  ];
  return (
    <dl class="figures">
      {figures
        .filter(([, value]) => value)
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}
