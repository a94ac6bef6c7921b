// The links between a workflow and its forks.
import { FORK_LABEL } from '../../../core/workflows/histories/fork-label.js';
import { count } from '../format.js';
import { useLoad } from '../load.js';
import { at } from '../router.js';

const MAX_COUNTED = 20;

interface Props {
  readonly id: string;
  /** Set for a fork. */
  readonly original: string | undefined;
  readonly isWorkflow: boolean;
}

export function Forks({ id, original, isWorkflow }: Props) {
  const label = `${FORK_LABEL}=${id}`;
  const path = `/api/v1/executions?${new URLSearchParams({ label, limit: String(MAX_COUNTED) })}`;
  const forks = useLoad<{ readonly items: readonly unknown[] }>(isWorkflow ? path : undefined).data?.items.length ?? 0;
  return (
    <>
      {original !== undefined && (
        <span class="soft">
          forked from{' '}
          <a class="mono" href={at(['runs', original])}>
            {original}
          </a>
        </span>
      )}
      {forks > 0 && <a href={at(['work'], { label })}>{forks < MAX_COUNTED ? count(forks, 'fork') : 'many forks'}</a>}
    </>
  );
}
