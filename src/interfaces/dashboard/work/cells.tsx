// Table cells that several lists share.
import { withoutStepIds } from '../../../core/tasks/rules/error-line.js';
import { Status } from '../components.js';
import type { Mark as MarkKind } from '../format.js';
import { at } from '../router.js';
import { shortId } from './rows.js';

interface NameProps {
  readonly id: string;
  readonly name: string;
  /** Shown instead of the id. */
  readonly sourceId?: string | undefined;
  readonly summary?: string | undefined;
  readonly error?: string | undefined;
  /** An error that has not failed the task. */
  readonly warning?: string | undefined;
}

/** The link that opens a row, with its id and error. */
export const NameCell = ({ id, name, sourceId, summary, error, warning }: NameProps) => (
  <th scope="row" class="name">
    <a href={at(['runs', id])} title={id} data-row>
      <span>{name}</span> <span class="mono soft">{sourceId ?? shortId(id)}</span>
    </a>
    {summary !== undefined && (
      <p class="summary soft" title={summary}>
        {summary}
      </p>
    )}
    {warning !== undefined && (
      <p class="quoted warning" title={warning}>
        {warning}
      </p>
    )}
    {error !== undefined && (
      <p class="quoted" title={error}>
        {withoutStepIds(error)}
      </p>
    )}
  </th>
);

export const StateCell = ({ state }: { readonly state: readonly [MarkKind, string] }) => (
  <td class="status">
    <Status state={state} />
  </td>
);
