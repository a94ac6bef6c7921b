// The top of the execution screen: what ran, how it ended, why it failed and what it cost.

import type { ComponentChildren } from 'preact';
import { useEffect, useMemo } from 'preact/hooks';
import type { Budget } from '../../../core/policies/budgets/contract.js';
import type { Run } from '../../../core/tasks/contract.js';
import { FORK_LABEL } from '../../../core/workflows/histories/fork-label.js';
import type { Execution } from '../../../modules/views/executions/contract.js';
import { save } from '../api.js';
import { recount } from '../approvals/count.js';
import { Action, Ago, Mark } from '../components.js';
import { ConversationLink } from '../conversations/link.js';
import { costText, count, duration, type Mark as MarkKind } from '../format.js';
import { useLoad } from '../load.js';
import { Actions } from '../panel/actions.js';
import { runOffers } from '../panel/offers.js';
import { at } from '../router.js';
import { saved } from '../saved.js';
import { type Fold, titleOfFold } from './folds.js';
import { Forks } from './forks.js';
import { amountIn, mainUnit, mostExpensive, openApprovals, rootCause } from './highlights.js';
import { linkTo } from './links.js';
import { countsText, overallStatus } from './status.js';
import { type Item, isFailure, pathTo } from './tree.js';
import type { LoadedExecution } from './use-execution.js';

export function Summary({ execution, tree, reload }: LoadedExecution & { readonly reload: () => void }) {
  const { root, name, state, live, labels, total, started_at: startedAt } = execution;
  const unit = mainUnit(total.cost);
  const { cause, failures, approvals, costliest } = useMemo(
    () => ({
      cause: rootCause(tree),
      failures: tree.items.filter(isFailure).length,
      approvals: openApprovals(tree),
      costliest: unit === undefined ? undefined : mostExpensive(tree, unit),
    }),
    [tree],
  );
  // The count in the navigation bar is polled less often than the execution.
  useEffect(() => {
    if (saved === undefined) recount();
  }, [approvals.length]);
  const [mark, word] = overallStatus(execution);
  const [elapsed, ran] = [duration(total.duration_ms), duration(total.running_ms)];
  const path = `/api/v1/runs/${encodeURIComponent(root)}`;
  const isRun = !tree.byId.has(root);
  const run = useLoad<Run>(isRun ? path : undefined).data;
  return (
    <div class="execution-summary">
      <div class="execution-title">
        <h1>{name}</h1>
        <span class={`execution-state ${mark}`}>
          <Mark kind={mark} /> {word}
        </span>
        <span class="hidden" role="status">
          {state !== 'running' && `Execution ${state}`}
        </span>
        <span class="soft">
          {isRun && (
            <>
              run <span class="mono">{root}</span>,{' '}
            </>
          )}
          started <Ago at={startedAt} />
        </span>
        {run?.replaced_by !== undefined && (
          <span class="soft">
            replaced by{' '}
            <a class="mono" href={at(['runs', run.replaced_by])}>
              {run.replaced_by}
            </a>
          </span>
        )}
        {saved === undefined && (
          <Forks id={root} original={labels[FORK_LABEL]} isWorkflow={tree.byId.get(root)?.node.kind === 'workflow'} />
        )}
        {Object.entries(labels).map(
          ([label, value]) =>
            (label !== FORK_LABEL || saved !== undefined) && (
              <a key={label} class="chip" href={at(['work'], { label: `${label}=${value}` })}>
                {label}: {value}
              </a>
            ),
        )}
        <div class="actions">
          {labels.conversation !== undefined && <ConversationLink id={labels.conversation} />}
          {live && isRun && <Actions task={root} offers={runOffers(root)} reload={reload} />}
          <Action label="Save as a file" needs="viewer" run={() => save(`${path}/export`, `${root}.html`)} />
        </div>
      </div>
      <dl class="execution-figures">
        <Figure label="Duration" value={elapsed}>
          {total.running_ms > 0 && ran !== elapsed && `${ran} of it running`}
        </Figure>
        <Figure label="Tasks" value={total.tasks.toLocaleString('en')}>
          {countsText(total.states)}
        </Figure>
        {run?.priority !== undefined && <Figure label="Priority" value={run.priority} />}
        {run?.repairs !== undefined && (
          <Figure label="Repairs" value={<a href={at(['runs', root], { view: 'history' })}>{run.repairs}</a>}>
            replayed, skipped or completed
          </Figure>
        )}
        <Cost execution={execution} />
        {unit !== undefined && costliest !== undefined && tree.items.length > 1 && (
          <Figure
            label="Most expensive step"
            value={<a href={linkTo(costliest.item.node)}>{pathText(costliest.item, costliest.fold)}</a>}
          >
            {costText({ [unit]: costliest.amount })},{' '}
            {Math.round((100 * costliest.amount) / amountIn(total.cost, unit))}% of the cost
          </Figure>
        )}
      </dl>
      {cause !== undefined && tree.items.length > 1 && (
        <Notice mark="dead" title={state === 'failed' ? 'Cause' : 'Failure'} item={cause} of={failures}>
          {cause.node.error?.message}
        </Notice>
      )}
      {approvals[0] !== undefined && tree.items.length > 1 && (
        <Notice mark="ask" title="Needs a decision" item={approvals[0]} of={approvals.length} />
      )}
      <Limits execution={execution} />
    </div>
  );
}

/** Such as 'payment › charge'. The root is left out, because the title names it. */
function pathText(item: Item, fold?: Fold): string {
  const names = pathTo(item).map((each) => (each === item && fold ? titleOfFold(fold) : each.node.name));
  const shown = names.length > 1 && item.parent !== undefined ? names.slice(1) : names;
  return (shown.length > 3 ? ['…', ...shown.slice(-3)] : shown).join(' › ');
}

interface FigureProps {
  readonly label: string;
  readonly value: ComponentChildren;
  readonly children?: ComponentChildren;
}

const Figure = ({ label, value, children }: FigureProps) => (
  <div>
    <dt>{label}</dt>
    <dd>
      <b>{value}</b> <span class="soft">{children}</span>
    </dd>
  </div>
);

function Cost({ execution: { root, total } }: { readonly execution: Execution }) {
  const { limits = {}, spent } = useLoad<Budget>(`/api/v1/budgets/${encodeURIComponent(root)}`).data ?? {};
  const unit = mainUnit(total.cost);
  const estimated = unit === undefined ? 0 : amountIn(total.estimated, unit);
  const others = Object.entries(total.cost).filter(([each]) => each !== unit);
  return (
    <>
      {unit !== undefined && (
        <Figure label="Cost" value={costText({ [unit]: amountIn(total.cost, unit) })}>
          {costText(Object.fromEntries(others))}
        </Figure>
      )}
      {unit !== undefined && estimated > 0 && (
        <Figure label="Of which estimated" value={costText({ [unit]: estimated })}>
          {costText({ [unit]: Math.max(0, amountIn(total.cost, unit) - estimated) })} reported
        </Figure>
      )}
      {Object.entries(limits).map(([each, limit]) => (
        <Figure key={each} label="Budget" value={costText({ [each]: limit })}>
          <progress max={limit} value={amountIn(spent, each)} aria-hidden="true" />{' '}
          {limit === 0 ? 100 : Math.round((100 * amountIn(spent, each)) / limit)}% spent
        </Figure>
      ))}
    </>
  );
}

interface NoticeProps {
  readonly mark: MarkKind;
  readonly title: string;
  readonly item: Item;
  /** The number of such items. */
  readonly of: number;
  readonly children?: ComponentChildren;
}

const Notice = ({ mark, title, item, of, children }: NoticeProps) => (
  <a class={`execution-notice ${mark}`} href={linkTo(item.node)}>
    <Mark kind={mark} /> <b>{title}</b> <u>{pathText(item)}</u> <span class="mono">{children}</span>
    {of > 1 && <span class="soft">and {(of - 1).toLocaleString('en')} more</span>}
  </a>
);

function Limits({ execution: { root, omitted, truncated } }: { readonly execution: Execution }) {
  if (omitted === undefined && !truncated) return null;
  return (
    <p class="soft">
      {omitted !== undefined && `The tree omits ${count(omitted.nodes, 'row')}; failures are listed first. `}
      {truncated && 'The execution is too large to read in full, so its totals are lower bounds. '}
      <a href={at(['work'], { root })}>List all its tasks</a>
    </p>
  );
}
