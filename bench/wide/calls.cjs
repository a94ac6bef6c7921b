// The calls of the wide benchmark. Every route and command is called, unless it is listed in UNMEASURED: a new one that
// needs input fails the benchmark until it has an entry here.
const { ROUTES } = require('../../dist/interfaces/api/routes.js');
const { createProgram } = require('../../dist/interfaces/cli/main.js');
const { FEATURES, operationsOf } = require('../../dist/interfaces/operations/catalog.js');
const { cardOf, THREAD, VOTE } = require('./installation.cjs');

const OPERATIONS = FEATURES.flatMap(operationsOf);
const words = (...lines) => lines.join(' ').split(' ');
const commands = (...lines) => lines.join(', ').split(', ');

/** By reason. */
const UNMEASURED = {
  'it does not end, or waits for an agent or another server': [
    ...words('streamEvents socketOfEvents followLogs askAgent gatherReplies testNotificationRule callMcp callA2a'),
    ...commands(
      'up, demo, ask, request, open, events, agent run, agent remote, manager, health, api, mcp, test-server',
    ),
  ],
  'it works on files or on the servers’ users': commands(
    'init, run, pattern check, workflow check, workflow rehearse, topology apply, access render, access apply, doctor',
    'access keys create, access keys rotate, access keys revoke, dlq import',
  ),
  'it belongs to a running attempt, which the figures python-* measure': words(
    'claimRequests endAttempts dependencyResults uploadArtifact readRecentOutcomes reportProgress reportWarning',
    'reportOutage writeOutput markUntrusted extendAttempt lendSlots completeTask failTask releaseTask takeLock releaseLock',
    'reportSpending reserveBudget settleReservation releaseReservation beginModelCall endModelCall beginModelCallOfRequest',
    'endModelCallOfRequest takeTurn resumeCachedWorkflow continueUndo outlineSteps recordEffect handOffAttempt openGraph',
    'saveGraph readGraph respondToRequest claimEvents acknowledgeEvents failEvent requestHandoff',
  ),
  'the installation has no such record when commands run': commands('breaker show'),
  'the installation has no such record': words(
    'showMcpOauthMetadata showOauthMetadata downloadArtifact showRelease promoteRelease rollBackRelease moveRelease',
    'receiveWebhook showLock freeLock freeLocksOf showReplay stopReplay showConversation deleteConversation acceptHandoff declineHandoff',
    'showA2aCard downloadA2aArtifact showErasure callApprovalWrong unbindPattern deleteSubscription subscribe unsubscribe',
    'saveCheckpoint findCheckpoint deleteCheckpoints validateHypothesis approveAction rejectAction finishAction readMessage',
    'importDeadLetters showPattern runPattern castBallot voteResult waitForMessages waitForVotes restoreWorkflow',
  ),
};

/** Calls about everything, or about a run or history that grows. All others are about one record or page. */
const WHOLE = new Set([
  ...words(
    'showOverview showCharts showCosts exportDeadLetters exportWorkflows exportTenant eraseTenant audit repairAudit',
  ),
  ...words('rebuildIndex purge metrics cancelTasks moveTasks runTasksNow searchCapabilities listQueues'),
  ...commands(
    'status, cost, charts, audit, audit verify, audit export, dlq export, workflow export, tenant export, search',
  ),
  ...commands(
    'schedule list, trigger list, agent list, queue list, queue caps, limit list, tenant list, subscription list, approvals',
  ),
]);

/** The value of a parameter, by its name in a path or a command's usage. */
function parameterOf(name, subject, ids) {
  const bySubject = [
    [/schedule|session/i, 's-0'],
    [/trigger/i, 't-0'],
    [/cap\b/i, 'tenant:t-0'],
    [/notification/i, 'rule'],
    [/thread|listMessages/i, ids.thread],
    [/vote/i, ids.vote],
    [/agent/i, 'a-0'],
  ];
  const byName = {
    task_id: ids.task,
    run_id: ids.run,
    root: ids.budgeted,
    agent_id: 'a-0',
    capability: 'echo',
    breaker: 'capability:echo',
    key: 'key-0',
    letter: ids.dead,
    letter_id: ids.dead,
    vote_id: ids.vote,
    thread: ids.thread,
    workflow_id: ids.workflow,
    session_id: 's-0',
    tenant: 't-0',
    topic: 'news',
    number: '1',
  };
  return byName[name.replace('-', '_')] ?? bySubject.find(([pattern]) => pattern.test(subject))?.[1] ?? ids.task;
}

/** By route: `params`, `query` and `body`, or several variants by title. Changes run in this order, after the reads. */
function inputsOf(ids) {
  const task = { capability: 'echo' };
  const because = { body: { reason: 'a benchmark' } };
  const large = { params: { run_id: ids.largeRun, task_id: ids.largeRun }, isWhole: true };
  const ofRuns = { '': {}, 'a large run': large };
  const long = { workflow_id: ids.longWorkflow };
  const [edited, replayed, discarded] = ids.otherDead;
  const select = { capability: 'unoffered' };
  const one = (input) => ({ '': input });
  return {
    listTasks: {
      '': {},
      running: { query: { state: 'running' } },
      scheduled: { query: { state: 'scheduled' } },
      dead: { query: { state: 'dead' } },
    },
    whyTask: {
      '': {},
      queued: { params: { task_id: ids.queued[0] } },
      dead: { params: { task_id: ids.dead } },
      'dead in a large run': { params: { task_id: `${ids.largeRun}.k${ids.queued.length - 1}` } },
      'a large run': large,
    },
    showTaskTree: ofRuns,
    showExecution: ofRuns,
    showRun: { '': {}, 'a large run': { params: large.params } },
    showRunSummary: ofRuns,
    listRunTasks: one({ params: large.params }),
    showWaterfall: ofRuns,
    exportRun: { '': {}, 'a failed chain': { params: { run_id: ids.failedChain }, isWhole: true } },
    showStepDetails: one({ params: { task_id: ids.workflow } }),
    searchCapabilities: one({ query: { q: 'remote' } }),
    listAgents: one({ query: { limit: 3 } }),
    listTriggers: one({ query: { limit: 10 } }),
    listDeadLetters: { '': {}, 'of a capability': { query: { capability: 'broken' } } },
    showWorkflow: { '': {}, 'a long history': { params: long, isWhole: true } },
    listHandoffs: one({ query: { task: ids.task } }),
    exportTenant: one({ params: { tenant: 'large' } }),

    submitTask: one({ body: { ...task, tenant: 'never-created' } }),
    submitRun: one({ body: { tasks: [{ key: 'a', ...task }] } }),
    cancelTask: one({ params: { task_id: ids.queued[1] } }),
    cancelTree: one({ params: { task_id: ids.queued[2] } }),
    cancelRun: one({ params: { run_id: ids.queued[3] } }),
    setTaskPriority: one({ params: { task_id: ids.queued[4] }, body: { priority: 'P0' } }),
    approveTask: one({ params: { task_id: ids.approvals[0] } }),
    refuseTask: one({ params: { task_id: ids.approvals[1] }, ...because }),
    registerAgent: one({ body: cardOf('a-0') }),
    claimTasks: one({ body: { holding: [], wait_seconds: 0 } }),
    addSchedule: one({ body: { name: 'new', cron: '0 0 1 1 *', task } }),
    putSchedule: one({ body: { name: 's-0', cron: '0 0 1 1 *', task } }),
    removeSchedule: one({ params: { name: 's-1' } }),
    setTrigger: one({ body: { name: 't-0', when: { topic: 'orders.new' }, task } }),
    testTrigger: one({ body: { event: {} } }),
    removeTrigger: one({ params: { name: 't-1' } }),
    setNotificationRule: one({ body: { name: 'rule', on: ['task.dead'], url_env: 'MUSTER_SECRET_URL' } }),
    removeAgent: one({ params: { agent_id: 'a-1' } }),
    setCap: one({ body: { max: 5 } }),
    openBreaker: one(because),
    showBreaker: one({ isChange: true }),
    closeBreaker: one(because),
    setLimit: one({ body: { concurrency: 2 } }),
    clearLimit: one({ params: { key: 'key-1' } }),
    pauseLimit: one({ body: { for_seconds: 1 } }),
    editDeadLetter: one({ params: { letter_id: edited }, body: { input: { n: 1 } } }),
    planReplay: one({ body: { select: { ids: [replayed] } } }),
    replayDeadLetters: one({ body: { select: { ids: [replayed] }, force: 'no agent runs' } }),
    discardDeadLetters: one({ body: { select: { ids: [discarded] }, reason: 'a benchmark' } }),
    openVote: one({ body: VOTE }),
    openThread: one({ body: THREAD }),
    sendMessage: one({ body: { thread: ids.thread, text: 'Hello' } }),
    startWorkflow: one({ body: { type: 'flow' } }),
    postOrStartWorkflow: one({ body: { type: 'flow', key: 'one', inbox: 'mail' } }),
    createWorkflow: one({ params: { workflow_id: 'created' }, body: { type: 'manual' } }),
    updateWorkflow: one({ params: { workflow_id: 'created' }, body: { state: { n: 1 } } }),
    checkpointWorkflow: one({ params: { workflow_id: 'created' }, body: { name: 'first' } }),
    sendWorkflowEvent: one({ params: long, body: { event: 'paid' } }),
    postWorkflowMessage: one({ params: long, body: { inbox: 'mail' } }),
    forkWorkflow: one({ body: { step: 1 } }),
    pauseWorkflow: one({ params: long, isWhole: true }),
    resumeWorkflow: one({ params: long, isWhole: true }),
    cancelWorkflow: one({ params: long, isWhole: true }),
    startSession: one({ params: { session_id: 'new' }, body: { topic: 'an outage' } }),
    updateSessionContext: one({ body: { version: 1, context: {} } }),
    claimQuestion: one({ body: { question: 'Why?' } }),
    releaseQuestion: one({ body: { question: 'Why?' } }),
    postFinding: one({ body: { category: 'observation', content: 'It is down.', confidence: 1 } }),
    proposeAction: one({ body: { type: 'query', target: 'logs' } }),
    completeSession: one({ body: { outcome: 'solved' } }),
    raiseBudget: one({ body: { limits: { usd: 2 } } }),
    createTenant: one({ body: { name: 'new' } }),
    setTenant: one({ body: { concurrency: 3 } }),
    allowRisk: one({ body: { risk: 0.1 } }),
    forbidRisk: one({}),
    removeNotificationRule: one({}),
    closeThread: one({}),
    setRouting: one({ body: { mode: 'off' } }),
    runTasksNow: one({ body: { select: { capability: 'echo' } } }),
    moveTasks: one({ body: { select, to: 'other', dry_run: true } }),
    cancelTasks: one({ body: { select } }),
    eraseTenant: one({ params: { tenant: 'large' } }),
    purge: one({ body: { before: new Date().toISOString(), dry_run: true } }),
  };
}

const unmeasured = new Set(Object.values(UNMEASURED).flat());

/** The reads first, then the changes without input, and then those with input. */
function httpCalls(ids) {
  const inputs = inputsOf(ids);
  const order = Object.keys(inputs);
  const calls = ROUTES.filter(({ id }) => !unmeasured.has(id)).flatMap(({ id, method, path }) =>
    Object.entries(inputs[id] ?? { '': {} }).map(([variant, { params = {}, query = {}, body, isWhole, isChange }]) => {
      const names = Array.from(path.matchAll(/\{(\w+)\}/g), ([, name]) => name);
      const values = Object.fromEntries(names.map((name) => [name, params[name] ?? parameterOf(name, id, ids)]));
      const filled = path.replace(/\{(\w+)\}/g, (_, name) => encodeURIComponent(values[name]));
      return {
        id,
        name: variant === '' ? id : `${id} (${variant})`,
        isWhole: isWhole ?? WHOLE.has(id),
        isChange: isChange ?? method !== 'GET',
        method,
        url: `${filled}?${new URLSearchParams(query)}`,
        body: method === 'GET' || method === 'DELETE' ? undefined : (body ?? {}),
        input: { ...values, ...query },
      };
    }),
  );
  return calls.sort((a, b) => a.isChange - b.isChange || order.indexOf(a.id) - order.indexOf(b.id));
}

const leavesOf = (command, path = []) =>
  command.commands.flatMap((child) => {
    const at = [...path, child.name()];
    const canRun = child.options.some(({ long }) => long === '--json');
    return [...(canRun ? [{ name: at.join(' '), command: child }] : []), ...leavesOf(child, at)];
  });

/** A command that changes something performs an operation, which httpCalls() has. */
function cliCalls(ids) {
  const isLeftToRoute = (name) => {
    const own = OPERATIONS.filter(({ command }) => command === name);
    return own.length > 0 && own.every(({ id, path }) => unmeasured.has(id) || !path.startsWith('GET'));
  };
  const given = {
    submit: ['echo'],
    'run export': [ids.run],
    'tenant export': ['large'],
    'handoff list': ['--task', ids.task],
  };
  return leavesOf(createProgram())
    .filter(({ name }) => !unmeasured.has(name) && !isLeftToRoute(name))
    .map(({ name, command }) => {
      const required = command.registeredArguments.filter((argument) => argument.required);
      const args = given[name] ?? required.map((argument) => parameterOf(argument.name(), name, ids));
      return { name, isWhole: WHOLE.has(name), words: [...name.split(' '), ...args] };
    });
}

/** The reads that the SDK, the light client and Python have: [method, ...arguments]. */
const clientCalls = (ids) => ({
  sdk: [
    ['task', ids.task],
    ['outcome', ids.dead],
    ['runState', ids.largeRun],
    ['tasks', { limit: 50 }],
    ['tasks', { states: ['running'], limit: 50 }],
    ['getReadyTasks', { limit: 50 }],
    ['tree', ids.run],
    ['approvals', { limit: 50 }],
    ['deadLetters.list', { limit: 50 }],
    ['limits.get', 'key-0'],
    ['schedules.get', 's-0'],
    ['tenants.get', 't-0'],
    ['workflows.getState', ids.workflow],
    ['workflows.list', { limit: 50 }],
    ['submit', 'echo', {}],
  ],
  light: [
    ['task', ids.task],
    ['outcome', ids.dead],
    ['runState', ids.largeRun],
    ['approvals', { limit: 50 }],
    ['submit', 'echo', {}],
  ],
  python: [
    ['task', ids.task],
    ['result', ids.task],
    ['limits.get', 'key-0'],
    ['schedules.get', 's-0'],
    ['submit', 'echo', {}],
  ],
});

const isOperation = (id) => OPERATIONS.some((operation) => operation.id === id);

module.exports = { cliCalls, clientCalls, httpCalls, isOperation, UNMEASURED };
