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
      'vote result, up, demo, ask, request, open, events, agent run, agent remote, manager, health, api, mcp, test-server',
    ),
  ],
  'it works on files or on the servers’ users': commands(
    'init, run, pattern check, workflow check, workflow rehearse, topology apply, access render, access apply, doctor',
    'access keys create, access keys rotate, access keys revoke, dlq import',
  ),
  'it continues the turns of a workflow or graph in Python, which the figures python-* measure': words(
    'takeTurn resumeCachedWorkflow continueUndo openGraph saveGraph readGraph',
  ),
  'it responds to a delivery, which needs a second agent or a manager': words(
    'respondToRequest beginModelCallOfRequest endModelCallOfRequest acknowledgeEvents failEvent',
    'acceptHandoff declineHandoff showReplay stopReplay callApprovalWrong',
  ),
  'it needs a setting or an adapter that the installation lacks': words(
    'showMcpOauthMetadata showOauthMetadata showA2aCard downloadA2aArtifact receiveWebhook',
    'showConversation deleteConversation',
  ),
  'its input is a file': ['importDeadLetters'],
  'its route is measured, after a change has created the record': commands('breaker show'),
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
    [/readMessage/, ids.message],
    [/thread|listMessages/i, ids.thread],
    [/subscri|unbind|claimEvents/i, 'news'],
    [/loadArtifact/, 'report'],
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
    finding_id: '1',
    action_id: '1',
    lock: 'env:held',
    release: 'r1',
    pattern: 'majority_vote',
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
  const [{ id: held, token }] = ids.attempts;
  const ofAttempt = (body, n = 0) =>
    one({ params: { agent_id: 'busy', task_id: ids.attempts[n].id }, body: { token: ids.attempts[n].token, ...body } });
  const withToken = { params: { agent_id: 'busy', task_id: held }, query: { token }, isChange: true };
  const prices = { small: { input: 1, output: 1 } };
  const modelCall = {
    key: 'call',
    model: { provider: 'test', name: 'small' },
    prompt: { sample: 'Hello', bytes: 5 },
    prices,
  };
  const checkpoint = { thread: 'graph', namespace: '', id: '1' };
  const noWait = one({ body: { wait_seconds: 0 } });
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
    showHistory: {
      '': { query: { id: ids.task } },
      dead: { query: { id: ids.dead } },
      'a label': { query: { label: 'repo=ledger' } },
      'a large run': { query: { id: ids.largeRun }, isWhole: true },
    },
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
    voteResult: one({ query: { wait: 0 } }),
    downloadArtifact: one({ params: { task_id: held } }),

    dependencyResults: one(withToken),
    uploadArtifact: one({ ...withToken, body: Buffer.from('A report') }),
    readRecentOutcomes: ofAttempt({ capabilities: ['echo'] }),
    reportProgress: ofAttempt({ fraction: 0.5 }),
    addLabels: ofAttempt({ labels: { repo: 'shop' } }),
    reportWarning: ofAttempt({ warning: 'It is slow.' }),
    reportOutage: ofAttempt({}),
    writeOutput: ofAttempt({ batch: 1, chunks: ['Hello'] }),
    extendAttempt: ofAttempt({ seconds: 60 }),
    lendSlots: ofAttempt({ lend: true }),
    takeLock: ofAttempt({ lock: 'env:other' }),
    releaseLock: ofAttempt({ lock: 'env:spare' }),
    freeLock: one(because),
    freeLocksOf: one({ body: { ...because.body, agent: 'busy' } }),
    reportSpending: ofAttempt({ used: { usd: 0.01 } }),
    reserveBudget: ofAttempt({ key: 'first', amounts: { usd: 0.01 } }),
    settleReservation: ofAttempt({ key: 'first', used: { usd: 0.01 } }),
    releaseReservation: ofAttempt({ key: 'first' }),
    beginModelCall: ofAttempt(modelCall),
    endModelCall: ofAttempt(modelCall),
    recordEffect: ofAttempt({ key: 'mail', output: 1 }),
    outlineSteps: ofAttempt({}),
    markUntrusted: ofAttempt({ source: 'a web page' }),
    completeTask: ofAttempt({ output: 1 }),
    failTask: ofAttempt({ error: { code: 'BROKEN', message: 'It broke.' } }, 1),
    releaseTask: ofAttempt({}, 2),
    handOffAttempt: ofAttempt({ capability: 'remote', ...because.body }, 3),
    requestHandoff: one({
      body: {
        capability: 'remote',
        ...because.body,
        from: 'busy',
        task: ids.attempts[4].id,
        token: ids.attempts[4].token,
      },
    }),
    endAttempts: one({
      params: { agent_id: 'busy' },
      body: { results: [{ task_id: ids.attempts[5].id, token: ids.attempts[5].token, end: 'complete' }] },
    }),
    promoteRelease: one({}),
    rollBackRelease: one({}),
    moveRelease: one({ body: { dry_run: true } }),
    claimRequests: one({ params: { agent_id: 'busy' }, body: { wait_seconds: 1 } }),
    waitForMessages: noWait,
    waitForVotes: noWait,
    subscribe: one({ body: { pattern: 'news.*' } }),
    claimEvents: one({ body: { wait_seconds: 1 } }),
    unbindPattern: one({ params: { name: 'first' }, body: { pattern: 'news.*' } }),
    deleteSubscription: one({ params: { name: 'second' }, body: { force: true } }),
    unsubscribe: one({}),
    saveCheckpoint: one({ body: checkpoint }),
    findCheckpoint: one({ body: checkpoint }),
    deleteCheckpoints: one({ body: { thread: checkpoint.thread } }),
    validateHypothesis: one({
      body: { holds: true, content: 'It scans.', confidence: 1, evidence: [{ source: 'logs' }] },
    }),
    approveAction: one({}),
    finishAction: one({ body: { result: 'done' } }),
    rejectAction: one({ params: { action_id: '2' }, ...because }),
    castBallot: one({ body: { choice: 'yes', agent: 'a-0' } }),
    runPattern: one({ body: { pattern: 'majority_vote', input: { question: 'Why?', answer: 'remote' } } }),
    submitTask: one({ body: { ...task, tenant: 't-1' } }),
    submitRun: one({ body: { tasks: [{ key: 'a', ...task }] } }),
    cancelTask: one({ params: { task_id: ids.queued[1] } }),
    cancelTree: one({ params: { task_id: ids.queued[2] } }),
    cancelRun: one({ params: { run_id: ids.queued[3] } }),
    setTaskPriority: one({ params: { task_id: ids.queued[4] }, body: { priority: 'P0' } }),
    approveTask: one({ params: { task_id: ids.approvals[0] } }),
    refuseTask: one({ params: { task_id: ids.approvals[1] }, ...because }),
    skipTask: one({ params: { task_id: ids.approvals[2] }, ...because }),
    supplyResult: one({ params: { task_id: ids.approvals[3] }, body: { result: null, ...because.body } }),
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
    readMessage: one({ headers: { 'muster-agent': 'a-0' } }),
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
    restoreWorkflow: one({ params: { workflow_id: 'created' }, body: { step: 'first' } }),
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
    eraseTenant: one({ params: { tenant: 'large' }, body: { background: false } }),
    erase: one({ body: { id: ids.labeled }, isWhole: true }),
    showErasure: one({ params: { tenant: 'large' }, isChange: true }),
    purge: one({ body: { before: new Date().toISOString(), dry_run: true } }),
  };
}

const unmeasured = new Set(Object.values(UNMEASURED).flat());

/** The reads first, then the changes without input, and then those with input. */
function httpCalls(ids) {
  const inputs = inputsOf(ids);
  const order = Object.keys(inputs);
  const calls = ROUTES.filter(({ id }) => !unmeasured.has(id)).flatMap(({ id, method, path }) =>
    Object.entries(inputs[id] ?? { '': {} }).map(
      ([variant, { params = {}, query = {}, body, headers, isWhole, isChange }]) => {
        const names = Array.from(path.matchAll(/\{(\w+)\}/g), ([, name]) => name);
        const values = Object.fromEntries(names.map((name) => [name, params[name] ?? parameterOf(name, id, ids)]));
        const filled = path.replace(/\{(\w+)\}/g, (_, name) => encodeURIComponent(values[name]));
        return {
          id,
          name: variant === '' ? id : `${id} (${variant})`,
          isWhole: isWhole ?? WHOLE.has(id),
          isChange: isChange ?? method !== 'GET',
          method,
          headers,
          url: `${filled}?${new URLSearchParams(query)}`,
          body: method === 'GET' || method === 'DELETE' ? body : (body ?? {}),
          input: { ...values, ...query },
        };
      },
    ),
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
    history: [ids.task],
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
