// Creates the parts of a client, such as `client.locks`. Their code is loaded on first use, since most processes use few.

import type { CallerContext } from '../../core/context/caller-context.js';
import type { PerformChange } from '../../core/journal/changes.js';
import { requiringAccess } from '../../core/permissions.js';
import { Limits } from '../../core/policies/limits/client.js';
import { forOperators } from '../../core/policies/untrusted/operator-actions.js';
import type { RunHandle, RunOptions, SubmitOptions, TaskHandle } from '../../core/tasks/client.js';
import type { Requester } from '../../modules/automation/releases/remote-checker.js';
import type { Sessions } from '../../modules/collaboration/sessions/client.js';
import type { Votes } from '../../modules/collaboration/votes/client.js';
import type { Instance } from '../instance.js';
import { outbox, type Scope } from './scope.js';
import { waitWith } from './wait-options.js';

/** What the parts call on the client that they belong to. */
interface Client extends Requester {
  readonly instance: Instance;
  readonly identity: string;
  readonly callerContext: CallerContext;
  readonly sessions: Sessions;
  readonly votes: Votes;
  submit(capability: string, input?: unknown, options?: SubmitOptions): Promise<TaskHandle>;
  run(spec: RunOptions): Promise<RunHandle>;
}

export const operations = () =>
  require('../../interfaces/operations/sdk.js') as typeof import('../../interfaces/operations/sdk.js');

const performerFor =
  (client: Client): PerformChange =>
  (...change) =>
    operations().performChange(client, ...change);

export const FEATURES = {
  schedules(scope: Scope, client: Client) {
    const { Schedules } = require('../../core/schedules/client.js') as typeof import('../../core/schedules/client.js');
    const schedules = new Schedules(scope.instance, scope.caller, performerFor(client));
    return forOperators('schedules', schedules, scope.caller, ['get', 'list', 'moments']);
  },
  limits: (scope: Scope) => forOperators('limits', new Limits(scope.instance), scope.caller, ['get', 'list']),
  backlog: (scope: Scope, client: Client) =>
    forOperators('backlog', new (operations().Backlog)(client), scope.caller, []),
  deadLetters(scope: Scope, client: Client) {
    const deadLetters = new (operations().DeadLetterQueue)(client);
    forOperators('deadLetters', deadLetters, scope.caller, ['list']);
    requiringAccess(scope.instance.ports, 'deadLetters', deadLetters);
    return deadLetters;
  },
  queues: (scope: Scope, client: Client) => forOperators('queues', new (operations().Queues)(client), scope.caller, []),
  locks(scope: Scope) {
    const { Locks } =
      require('../../core/policies/locks/client.js') as typeof import('../../core/policies/locks/client.js');
    const locks = new Locks(scope.instance, scope.holder);
    return forOperators('locks', locks, scope.caller, ['acquire', 'get', 'list']);
  },
  threads(scope: Scope) {
    const { Threads } =
      require('../../modules/collaboration/threads/client.js') as typeof import('../../modules/collaboration/threads/client.js');
    return new Threads(scope.instance, {
      identity: scope.identity,
      caller: scope.origin?.caller,
      calls: scope.calls,
      callerContext: scope.caller,
    });
  },
  conversations(scope: Scope, client: Client) {
    const { Conversations } =
      require('../../integrations/chat/conversations/client.js') as typeof import('../../integrations/chat/conversations/client.js');
    const { chatDepsOf } = require('../integrations.js') as typeof import('../integrations.js');
    const conversations = new Conversations(chatDepsOf(client), scope.identity, scope.caller);
    return forOperators('conversations', conversations, scope.caller, ['get', 'list']);
  },
  artifacts(scope: Scope) {
    const { Artifacts } =
      require('../../core/data/artifacts/client.js') as typeof import('../../core/data/artifacts/client.js');
    return new Artifacts(
      scope.instance.ports.tasks,
      scope.instance.blobs,
      scope.caller.readTasks,
      scope.instance.pendingTasks,
    );
  },
  triggers(scope: Scope) {
    const { Triggers } =
      require('../../modules/automation/triggers/client.js') as typeof import('../../modules/automation/triggers/client.js');
    const triggers = new Triggers(scope.instance, scope.identity, scope.caller);
    forOperators('triggers', triggers, scope.caller, ['get', 'list']);
    requiringAccess(scope.instance.ports, 'triggers', triggers);
    return triggers;
  },
  notifications(scope: Scope) {
    const { Notifications } =
      require('../../modules/automation/notifications/client.js') as typeof import('../../modules/automation/notifications/client.js');
    const notifications = new Notifications(scope.instance, scope.identity);
    forOperators('notifications', notifications, scope.caller, ['list']);
    requiringAccess(scope.instance.ports, 'notifications', notifications);
    return notifications;
  },
  releases(scope: Scope, client: Client) {
    const { Releases } =
      require('../../modules/automation/releases/client.js') as typeof import('../../modules/automation/releases/client.js');
    return forOperators('releases', new Releases(scope.instance, client), scope.caller, ['list', 'get']);
  },
  autonomy(scope: Scope) {
    const { Autonomy } =
      require('../../modules/automation/autonomy/client.js') as typeof import('../../modules/automation/autonomy/client.js');
    const autonomy = new Autonomy(scope.instance, scope.identity);
    forOperators('autonomy', autonomy, scope.caller, ['shares', 'rules', 'routing']);
    requiringAccess(scope.instance.ports, 'autonomy', autonomy);
    return autonomy;
  },
  workflows(scope: Scope, client: Client) {
    const { Workflows } =
      require('../../core/workflows/histories/client.js') as typeof import('../../core/workflows/histories/client.js');
    return new Workflows(scope.instance, {
      ...scope.participant,
      submit: (capability, input, options) => client.submit(capability, input, options),
      callerContext: scope.caller,
      origin: scope.origin,
      sent: (change) => scope.sent(change),
      sendInTransaction: (...args) => outbox().sendInTransaction(scope.instance, ...args, scope.caller.tenant),
    });
  },
  coordination(scope: Scope, client: Client) {
    const { Coordination } =
      require('../../modules/collaboration/coordination/client.js') as typeof import('../../modules/collaboration/coordination/client.js');
    return new Coordination(scope.instance, {
      ...scope.participant,
      votes: client.votes,
      callerContext: scope.caller,
      wait: scope.during,
      calls: scope.calls,
      run: (spec) => client.run(spec),
    });
  },
  tenants(scope: Scope, client: Client) {
    const { Tenants } =
      require('../../modules/tenancy/tenants/client.js') as typeof import('../../modules/tenancy/tenants/client.js');
    const tenants = new Tenants(scope.instance, scope.identity, performerFor(client));
    return forOperators('tenants', tenants, scope.caller, ['get', 'list']);
  },
  budgets(scope: Scope) {
    const { Budgets } =
      require('../../core/policies/budgets/tasks/client.js') as typeof import('../../core/policies/budgets/tasks/client.js');
    return new Budgets(scope.instance, scope.identity, scope.caller);
  },
  handoffs(scope: Scope) {
    const { Handoffs } =
      require('../../modules/collaboration/handoffs/client.js') as typeof import('../../modules/collaboration/handoffs/client.js');
    return new Handoffs(scope.instance, scope.identity, scope.calls, scope.caller);
  },
  votes(scope: Scope, client: Client) {
    const { Votes } =
      require('../../modules/collaboration/votes/client.js') as typeof import('../../modules/collaboration/votes/client.js');
    return new Votes(scope.instance, {
      ...scope.participant,
      caller: scope.origin?.caller,
      calls: scope.calls,
      callerContext: scope.caller,
      participantsOf: async (id) => (await client.sessions.at(id).read()).participants,
      wait: (id, options, wait, stateOf) =>
        waitWith(scope.instance, scope.calls, id, options, (signal) => scope.during(id, wait, signal), stateOf),
    });
  },
  sessions(scope: Scope) {
    const { Sessions } =
      require('../../modules/collaboration/sessions/client.js') as typeof import('../../modules/collaboration/sessions/client.js');
    const { task, began } = scope.holder ?? {};
    const { instance, participant, caller: callerContext, calls } = scope;
    return new Sessions(instance, { participant, callerContext, calls, attempt: task ? `${task}/${began}/` : '' });
  },
};
