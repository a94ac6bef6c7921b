// How an operation declares its use by scoped credentials. src/interfaces/api/scope.ts enforces the declarations, and refuses an
// operation that has none.
import type { Scope } from '../../core/access/contract.js';

/** Stored work that an input names. */
export interface Work {
  /** A task, run, workflow, dead letter or conversation. */
  readonly id: string;
  /**
   * What the operation reads or changes. self (default): the task, or the tasks of the run. run: its whole run. below:
   * also the descendants. tree: the whole tree, from its root.
   */
  readonly reach?: 'self' | 'run' | 'below' | 'tree';
  /** Selects the error for work that is missing or outside the scope. Default: task. */
  readonly kind?: 'task' | 'workflow' | 'letter' | 'conversation';
  /** Also admits the id of a refused message in the scope. The handler must then read nothing but the refusal. */
  readonly orRefusal?: true;
  /** Also admits a source id of work in the scope. The handler must then resolve it within the scope. */
  readonly orSourceId?: true;
}

/** An empty declaration says that the operation returns no stored work, and changes none except by submitting tasks. */
export interface Scoping<In> {
  /** All of it must be in the scope. */
  readonly work?: (given: In) => readonly (Work | undefined)[];
  /** The operation selects work by filters, which are restricted to the scope. */
  readonly filters?: {
    /** The input field that holds the filters `tenant` and `capability`. Default: the input itself. */
    readonly in?: string;
    /** The name of the filter `capability`, if it has another. */
    readonly capability?: string;
    /** The field of each item that names its task or run. Without it, the filter `capability` is restricted. */
    readonly item?: string;
    /** With such an input, `work` has named everything that the operation reads. */
    readonly unless?: (given: In) => boolean;
  };
  /** The capabilities that it calls or redirects tasks to. Submitted tasks are checked when they are stored. */
  readonly calls?: (given: In) => readonly (string | undefined)[];
  /** Only for a scope with `may_leave`, which takes the place of the role. */
  readonly isLeaving?: true;
  /** Why this input is not for this scope, or undefined if it is. */
  readonly refuses?: (given: In, scope: Scope) => string | undefined;
}

/** The features whose operations an implied scope admits without a declaration, since they return no task's data. */
export const SHARED_BY_AGENTS: ReadonlySet<string> = new Set([
  'agents',
  'handoffs',
  'limits',
  'releases',
  'sessions',
  'threads',
  'votes',
  'workflows',
]);

interface OfTask {
  readonly task_id: string;
}

export const NO_WORK: Scoping<unknown> = {};
export const OF_TASK: Scoping<OfTask> = { work: ({ task_id: id }) => [{ id }] };
export const OF_DESCENDANTS: Scoping<OfTask> = { work: ({ task_id: id }) => [{ id, reach: 'below' }] };
export const OF_TREE: Scoping<OfTask> = { work: ({ task_id: id }) => [{ id, reach: 'tree' }] };
export const OF_OUTPUT: Scoping<OfTask & { readonly tree?: boolean | undefined }> = {
  work: ({ task_id: id, tree }) => [{ id, reach: tree === true ? 'below' : 'self' }],
};

export const OF_LOGS: typeof OF_OUTPUT = {
  ...OF_OUTPUT,
  refuses: (_, { tenants }) =>
    tenants ? "a task's log is for its developers, and not for a tenant's credentials" : undefined,
};

export const ofRun = (reach: Work['reach']): Scoping<{ readonly run_id: string }> => ({
  work: ({ run_id: id }) => [{ id, reach }],
});
export const ofWorkflow = (reach?: Work['reach']): Scoping<{ readonly workflow_id: string }> => ({
  work: ({ workflow_id: id }) => [{ id, reach, kind: 'workflow' }],
});
export const workOf = (id: string | undefined, reach?: Work['reach']): Work | undefined =>
  id === undefined ? undefined : { id, reach };

/** For an operation that submits tasks. */
export const OF_PARENT: Scoping<{ readonly parent?: string | undefined }> = { work: ({ parent }) => [workOf(parent)] };

/** For the settings and totals of one tenant. */
export const OF_TENANT: Scoping<{ readonly tenant: string }> = {
  refuses: ({ tenant }, { tenants }) =>
    tenants?.includes(tenant) ? undefined : `these credentials are not for the tenant '${tenant}'`,
};

/** For the export and erasure of one tenant. */
export const OF_LEAVING: Scoping<{ readonly tenant: string }> = { ...OF_TENANT, isLeaving: true };

/** For a list with the filter `tenant`. */
export const listOf = (item: string): Scoping<unknown> => ({ filters: { item } });

/** For what an agent does in its own name. It receives only tasks of the capabilities that its credentials allow. */
export const OF_AGENT: Scoping<unknown> = {
  refuses: (_, { tenants }) =>
    tenants ? "agents serve all tenants, so a tenant's credentials cannot act as one" : undefined,
};

/** For the routes of outside callers. A Guest reaches only its own tasks, and applies its scope when it submits. */
export const OF_GUEST: Scoping<unknown> = {};
