// Gives each tenant its own namespaces in a LangGraph store.
import {
  BaseStore,
  type Item,
  type ListNamespacesOperation,
  type Operation,
  type OperationResults,
} from '@langchain/langgraph-checkpoint';
import { InvalidInput } from '../../base/errors/errors.js';
import { checkOptions } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import { currentWork } from '../../core/context/running-work.js';
import { tenantName } from '../../core/ports/tenants/contract.js';

/**
 * The first label of a tenant's namespaces, which Python writes in the same way. Stores split labels at '.' or ':', and
 * match prefixes as text, with wildcards or regardless of case. So no label may look like the beginning of another.
 */
const labelOf = (tenant = ''): string =>
  `tenant(${tenant.replace(/[^a-z0-9-]/g, (char) => `~${char.charCodeAt(0).toString(16)}`)})`;

/** Wraps a store, so that a task reaches only the entries of its own tenant. Work without a tenant has its own too. */
export class TenantStore extends BaseStore {
  readonly #shared: BaseStore;
  readonly #tenant: string | undefined;

  /** `tenant` selects a tenant outside a task. The tasks of other tenants are refused. */
  constructor(shared: BaseStore, options: { readonly tenant?: string } = {}) {
    super();
    checkOptions('TenantStore', options, { tenant: true });
    this.#shared = shared;
    this.#tenant = validate(tenantName.optional(), options.tenant, 'The tenant');
  }

  /** Called by LangGraph for all reads and writes. */
  async batch<Op extends Operation[]>(operations: Op): Promise<OperationResults<Op>> {
    const tenant = currentWork()?.tenant ?? this.#tenant;
    if (this.#tenant !== undefined && tenant !== this.#tenant)
      throw InvalidInput(`The store of the tenant '${this.#tenant}'`, `a task of the tenant '${tenant}' cannot use it`);
    const label = labelOf(tenant);
    const results: unknown[] = await this.#shared.batch(operations.map((operation) => within(label, operation)));
    return results.map(withoutLabel) as OperationResults<Op>;
  }

  /** Starts the wrapped store. */
  override start(): void | Promise<void> {
    return this.#shared.start();
  }

  /** Stops the wrapped store. */
  override stop(): void | Promise<void> {
    return this.#shared.stop();
  }
}

/**
 * The store of a graph capability. A tenant's work has the namespaces of a TenantStore. Other work keeps those of the
 * store itself, and finds no entry of a tenant.
 */
export class GraphStore extends TenantStore {
  readonly #shared: BaseStore;

  constructor(shared: BaseStore) {
    super(shared);
    this.#shared = shared;
  }

  override async batch<Op extends Operation[]>(operations: Op): Promise<OperationResults<Op>> {
    if (currentWork()?.tenant !== undefined) return super.batch(operations);
    const reserved = operations.find((operation) => 'namespace' in operation && isOfTenant(operation.namespace));
    if (reserved !== undefined) throw InvalidInput('The namespace', 'it belongs to a tenant; use a TenantStore');
    const results: unknown[] = await this.#shared.batch(operations);
    const isVisible = (found: Item | string[]): boolean => !isOfTenant(Array.isArray(found) ? found : found.namespace);
    return results.map((result) => (Array.isArray(result) ? result.filter(isVisible) : result)) as OperationResults<Op>;
  }
}

const isOfTenant = ([label = '']: readonly string[]): boolean => /^tenant\(.+\)/i.test(label);

function within(label: string, operation: Operation): Operation {
  if ('namespace' in operation) return { ...operation, namespace: [label, ...operation.namespace] };
  if ('namespacePrefix' in operation) return { ...operation, namespacePrefix: [label, ...operation.namespacePrefix] };
  return listingWithin(label, operation);
}

function listingWithin(label: string, operation: ListNamespacesOperation): ListNamespacesOperation {
  const { matchConditions: given = [], maxDepth } = operation;
  const suffixes = given.filter(({ matchType }) => matchType === 'suffix');
  const paths = given.filter(({ matchType }) => matchType === 'prefix').map(({ path }) => path);
  // A wildcard of a suffix must not match the label.
  const anyPath = Array<string>(Math.max(0, ...suffixes.map(({ path }) => (path[0] === '*' ? path.length : 0)))).fill(
    '*',
  );
  const prefixes = [...paths, ...(paths.length === 0 || anyPath.length > 0 ? [anyPath] : [])].map((path) => ({
    matchType: 'prefix' as const,
    path: [label, ...path],
  }));
  return {
    ...operation,
    matchConditions: [...prefixes, ...suffixes],
    ...(maxDepth !== undefined && { maxDepth: maxDepth + 1 }),
  };
}

/** A result is an item, a list of items or of namespaces, or nothing. */
function withoutLabel(result: unknown): unknown {
  const ofItem = (item: Item): Item => ({ ...item, namespace: item.namespace.slice(1) });
  if (!Array.isArray(result)) return result && ofItem(result as Item);
  return result.map((found: Item | string[]) => (Array.isArray(found) ? found.slice(1) : ofItem(found)));
}
