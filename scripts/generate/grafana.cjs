// Defines the Grafana dashboards in deploy/grafana/dashboards/: each panel's title, description, unit and queries.
// `npm run generate` writes the JSON. Tests check that it is current, and that each query is valid and uses existing
// metrics.

const PROMETHEUS = { type: 'prometheus', uid: '$datasource' };
const LOKI = { type: 'loki', uid: '$logs' };
const RATE = '[$__rate_interval]';

/** One query: [legend, PromQL], or with exemplars: [legend, PromQL, true]. */
const chart = (title, description, unit, ...queries) => ({ type: 'timeseries', title, description, unit, queries });
const stat = (title, description, unit, expr, thresholds) => ({
  type: 'stat',
  title,
  description,
  unit,
  queries: [['', expr]],
  thresholds,
});
const logs = (title, description, expr) => ({ type: 'logs', title, description, unit: 'none', queries: [['', expr]] });
const heatmap = (title, description, unit, histogram) => ({
  type: 'heatmap',
  title,
  description,
  unit,
  queries: [['{{le}}', `sum by (le) (${perSecond(`${histogram}_bucket`)})`]],
});

// A series does not exist before its first increment, and rate() and increase() ignore its first sample. A series that
// began within the window therefore counts with its full value. `before` is how long it must have been absent, so that
// a few missed scrapes do not make it look new.
const newSeries = (series, window, before) =>
  `(max_over_time(${series}[${window}]) unless present_over_time(${series}[${before}] offset ${window}))`;
const increase = (series, window) => `${newSeries(series, window, window)} or increase(${series}[${window}])`;
const perSecond = (series) =>
  `${newSeries(series, '$__rate_interval', '15m')} * 1000 / $__rate_interval_ms or rate(${series}${RATE})`;
const rate = (metric, by, where = '') => `sum by (${by}) (${perSecond(`${metric}${where}`)})`;
const quantile = (q, metric, by, where = '') =>
  `histogram_quantile(${q}, ${rate(`${metric}_bucket`, by === '' ? 'le' : `le, ${by}`, where)})`;

const of = '{capability=~"$capability"}';
const RETRIED = `${rate('muster_tasks_retried_total', 'capability', of)} / (${rate('muster_tasks_started_total', 'capability', of)} > 0)`;

const DASHBOARDS = {
  'agent-fleet': {
    title: 'Agent Fleet Overview',
    description: 'Agent availability, utilization and latency.',
    variables: ['capability'],
    rows: {
      Now: [
        stat(
          'Agents online',
          'Registered agents that are not offline.',
          'none',
          'sum(fleet:agent_registry_size:max{status!="offline"})',
        ),
        stat(
          'Offline',
          'Registered agents that left or whose lease expired.',
          'none',
          'fleet:agent_registry_size:max{status="offline"}',
          [0, 1],
        ),
        stat(
          'Utilization',
          'Fraction of slot time that was busy over the last five minutes.',
          'percentunit',
          'fleet:muster_agent_utilisation:ratio5m',
          [0.8, 0.95],
        ),
        stat(
          'Maximum heartbeat lag',
          'The longest time since any agent sent its last heartbeat.',
          's',
          'max(agent_heartbeat_lag_seconds)',
          [45, 90],
        ),
        stat(
          'Started',
          'Attempts started per second, by all agents.',
          'ops',
          `sum(${perSecond('muster_tasks_started_total')})`,
        ),
        stat(
          'Recovered tasks',
          'Tasks recovered from lost agents in the last hour.',
          'none',
          `sum(${increase('muster_tasks_rescued_total{cause!="handed_back"}', '1h')})`,
          [1, 20],
        ),
      ],
      Agents: [
        chart('Agents by status', 'Agents in the registry. Shows the maximum over all managers.', 'none', [
          '{{status}}',
          'max by (status) (agent_registry_size)',
        ]),
        chart(
          'Slots',
          'Total and busy task slots of all agents.',
          'none',
          ['offered', 'sum(muster_agent_slots)'],
          ['busy', 'sum(muster_agent_busy_slots)'],
        ),
        chart('Busiest agents', 'The ten agents with the highest utilization over the last minute.', 'percentunit', [
          '{{agent}}',
          'topk(10, max by (agent) (muster_agent_utilisation))',
        ]),
        chart('Heartbeat lag', 'The ten agents with the longest time since their last heartbeat.', 's', [
          '{{agent}}',
          'topk(10, max by (agent) (agent_heartbeat_lag_seconds))',
        ]),
        chart(
          'Agent churn',
          'Agents that joined and left, per minute.',
          'none',
          ['joined', `60 * sum(${perSecond('muster_agents_joined_total')})`],
          ['left: {{reason}}', `60 * ${rate('muster_agents_left_total', 'reason')}`],
          ['stale', `60 * sum(${perSecond('muster_agents_stale_total')})`],
        ),
        chart('Blocked event loops', 'Event loop stalls caused by handlers, per minute.', 'none', [
          '{{instance}}',
          `60 * ${rate('muster_agent_stalls_total', 'instance')}`,
        ]),
      ],
      'Tasks and requests': [
        chart('Attempts started', 'Attempts started per second, by capability.', 'ops', [
          '{{capability}}',
          rate('muster_tasks_started_total', 'capability', of),
        ]),
        chart('Task duration, p95', 'Duration of the attempt that completed the task. Exemplars link to traces.', 's', [
          '{{capability}}',
          quantile(0.95, 'muster_task_duration_seconds', 'capability', of),
          true,
        ]),
        chart(
          'Cost',
          'Usage per hour, by capability and unit: as reported, and as estimated for calls that ended without a report.',
          'none',
          ['{{capability}}: {{unit}}', `3600 * ${rate('muster_cost_total', 'capability, unit', of)}`],
          [
            '{{capability}}: {{unit}}, estimated',
            `3600 * ${rate('muster_cost_estimated_total', 'capability, unit', of)}`,
          ],
          [
            '{{capability}}: {{unit}}, replaced estimates',
            `-3600 * ${rate('muster_cost_replaced_total', 'capability, unit', of)}`,
          ],
        ),
        chart('Requests', 'Requests sent to agents, by action.', 'reqps', [
          '{{action}}',
          rate('agent_requests_total', 'action'),
        ]),
        chart(
          'Request duration, p95',
          'Time from a request to its reply, error or timeout. Exemplars link to traces.',
          's',
          ['{{action}}', quantile(0.95, 'agent_request_duration_seconds', 'action'), true],
        ),
        chart(
          'Failed requests',
          'Requests that returned an error or timed out.',
          'reqps',
          ['{{action}}: error', rate('agent_request_errors_total', 'action')],
          ['{{action}}: timeout', rate('agent_request_timeouts_total', 'action')],
        ),
        chart('Registry lookups, p99', 'Duration of searches for agents.', 's', [
          'p99',
          quantile(0.99, 'agent_registry_lookup_duration_seconds', ''),
        ]),
        chart('Registry lookups', 'Searches for agents, by outcome.', 'ops', [
          '{{outcome}}',
          rate('agent_registry_lookups_total', 'outcome'),
        ]),
      ],
      Logs: [
        logs(
          'Agent warnings and errors',
          'Agent log lines at level warning or error.',
          '{app="muster", component="agent", level=~"warning|error"}',
        ),
      ],
    },
  },
  workflows: {
    title: 'Multi-Agent Workflows',
    description: 'Runs, workflows and schedules, and the life cycle of their tasks.',
    variables: ['capability'],
    rows: {
      Now: [
        stat('Active runs', 'Unfinished runs and workflows.', 'none', 'sum(max by (workflow_type) (workflows_active))'),
        stat(
          'Failed runs',
          'Failure rate of the runs and workflows that finished in the last hour.',
          'percentunit',
          `sum(${increase('workflow_failures_total', '1h')}) / (sum(${increase('workflow_duration_seconds_count', '1h')}) > 0)`,
          [0.01, 0.05],
        ),
        stat(
          'Waiting',
          'Tasks ready or dispatched, waiting for an agent.',
          'none',
          'sum(fleet:muster_queue_ready:max)',
          [1000, 10000],
        ),
        stat('Running', 'Tasks that agents are running.', 'none', 'max(muster_tasks_running)'),
        stat(
          'Scheduled or retrying',
          'Tasks waiting for their start time or their next attempt.',
          'none',
          'max(muster_tasks_timed)',
        ),
        stat(
          'P0 wait time, p95',
          'Time from a P0 task becoming ready to its start.',
          's',
          quantile(0.95, 'muster_task_wait_seconds', '', '{priority="P0"}'),
          [5, 30],
        ),
      ],
      Runs: [
        chart(
          'Runs',
          'Runs submitted and finished, per minute.',
          'none',
          ['submitted', `60 * sum(${perSecond('muster_runs_submitted_total')})`],
          ['{{status}}', `60 * ${rate('workflow_duration_seconds_count', 'status')}`],
        ),
        chart('Active runs by type', 'Unfinished runs and workflows, by the label workflow_type.', 'none', [
          '{{workflow_type}}',
          'max by (workflow_type) (workflows_active)',
        ]),
        chart(
          'Run duration',
          'Time from submission to the end of the last task. Exemplars link to traces.',
          's',
          ['p50 {{status}}', quantile(0.5, 'workflow_duration_seconds', 'status'), true],
          ['p95 {{status}}', quantile(0.95, 'workflow_duration_seconds', 'status')],
        ),
        chart('Duration by type, p95', 'Duration of completed runs and workflows.', 's', [
          '{{workflow_type}}',
          quantile(0.95, 'workflow_duration_seconds', 'workflow_type', '{status="completed"}'),
        ]),
        chart('Steps', 'Completed tasks of runs and steps of workflows, by type.', 'ops', [
          '{{workflow_type}}',
          rate('workflow_steps_total', 'workflow_type'),
        ]),
        chart(
          'Failures by type',
          'Runs that ended with a dead or cancelled task, and failed workflows, per hour.',
          'none',
          ['{{workflow_type}}', `sum by (workflow_type) (${increase('workflow_failures_total', '1h')})`],
        ),
      ],
      Tasks: [
        chart('Waiting by priority', 'Ready or dispatched tasks. P0 is the highest priority.', 'none', [
          '{{priority}}',
          'max by (priority) (muster_queue_ready)',
        ]),
        chart(
          'Wait time, p95',
          'Time from a task becoming ready to its start, by priority. Exemplars link to traces.',
          's',
          ['{{priority}}', quantile(0.95, 'muster_task_wait_seconds', 'priority', of), true],
        ),
        chart(
          'Task throughput',
          'Tasks per second at each stage. Diverging lines show where a backlog builds up.',
          'ops',
          ['submitted', `sum(${perSecond(`muster_tasks_submitted_total${of}`)})`],
          ['dispatched', `sum(${perSecond(`muster_tasks_dispatched_total${of}`)})`],
          ['started', `sum(${perSecond(`muster_tasks_started_total${of}`)})`],
          ['completed', `sum(${perSecond(`muster_tasks_completed_total${of}`)})`],
        ),
        chart(
          'Failures and interruptions',
          'Tasks that were retried, failed permanently, were cancelled, recovered or deferred.',
          'ops',
          ['retried', `sum(${perSecond(`muster_tasks_retried_total${of}`)})`],
          ['dead', `sum(${perSecond(`muster_tasks_dead_total${of}`)})`],
          ['cancelled', `sum(${perSecond(`muster_tasks_cancelled_total${of}`)})`],
          ['recovered', `sum(${perSecond(`muster_tasks_rescued_total${of}`)})`],
          ['deferred', `sum(${perSecond(`muster_tasks_put_off_total${of}`)})`],
        ),
        chart('Retry rate', 'Fraction of attempts that fail and are retried, by capability.', 'percentunit', [
          '{{capability}}',
          RETRIED,
        ]),
        chart(
          'Duplicates and stale reports',
          'Dropped duplicates and ignored reports. Some are expected with at-least-once delivery.',
          'ops',
          ['duplicate messages', `sum(${perSecond(`muster_tasks_duplicate_total${of}`)})`],
          ['stale reports', `sum(${perSecond(`muster_tasks_stale_total${of}`)})`],
          ['deduplicated submissions', `sum(${perSecond(`muster_tasks_deduplicated_total${of}`)})`],
        ),
      ],
      Schedules: [
        chart('Scheduled tasks', 'Tasks submitted by schedules, per minute.', 'none', [
          '{{schedule}}',
          `60 * ${rate('muster_schedules_fired_total', 'schedule')}`,
        ]),
        chart('Schedule delay, p95', 'Delay between the time a schedule was due and its task.', 's', [
          'p95',
          quantile(0.95, 'muster_schedule_delay_seconds', ''),
        ]),
        chart(
          'Skipped occurrences',
          'Occurrences that were missed or overlapped the previous task, per hour.',
          'none',
          [
            '{{schedule}}: {{reason}}',
            `sum by (schedule, reason) (${increase('muster_schedules_skipped_total', '1h')})`,
          ],
        ),
      ],
      Logs: [
        logs(
          'Runs and failed attempts',
          'Log lines for finished runs, retries and dead tasks.',
          '{app="muster"} | json | event=~"run.finished|task.retrying|task.dead"',
        ),
      ],
    },
  },
  resources: {
    title: 'Resource Management',
    description: 'Locks, limits, circuit breakers, RabbitMQ, storage and process resources.',
    variables: [],
    rows: {
      Now: [
        stat('RabbitMQ connected', '1 if every process is connected to RabbitMQ.', 'none', 'min(muster_bus_ready)'),
        stat(
          'RabbitMQ alarm',
          '1 while a memory or disk alarm blocks publishing.',
          'none',
          'max(muster_bus_blocked)',
          [0.5, 1],
        ),
        stat('Redis connected', '1 if every process is connected to Redis.', 'none', 'min(muster_store_ready)'),
        stat('Open breakers', 'Circuit breakers that are not closed.', 'none', 'max(muster_breakers_open)', [1, 5]),
        stat(
          'Waiting at limits',
          'Tasks waiting for a concurrency or rate limit.',
          'none',
          'sum(max by (limit) (muster_tasks_limited))',
          [100, 1000],
        ),
        stat(
          'Loop failures',
          'Background loop failures in the last hour. Loops retry automatically.',
          'none',
          `sum(${increase('muster_loop_failures_total', '1h')})`,
          [1, 50],
        ),
      ],
      Locks: [
        heatmap(
          'Lock contention',
          'Locks acquired per second, by how long the caller waited for them.',
          's',
          'resource_lock_wait_seconds',
        ),
        chart(
          'Contended locks',
          'Requests per minute that found the lock held, timed out or would have deadlocked, by resource type.',
          'none',
          ['{{resource_type}}: held', `60 * ${rate('resource_lock_contentions_total', 'resource_type')}`],
          ['{{resource_type}}: timeout', `60 * ${rate('resource_lock_timeouts_total', 'resource_type')}`],
          ['{{resource_type}}: deadlock', `60 * ${rate('resource_lock_deadlocks_total', 'resource_type')}`],
        ),
      ],
      State: [
        chart(
          'State storage',
          "Memory that the Redis server uses, and disk space of Muster's tables in PostgreSQL.",
          'bytes',
          ['{{store}}', 'max by (store) (muster_state_storage_bytes)'],
        ),
        chart('Checkpoint frequency', 'Checkpoints of workflows and graphs stored per minute.', 'none', [
          '{{kind}}',
          `60 * ${rate('muster_checkpoints_total', 'kind')}`,
        ]),
      ],
      'Limits and breakers': [
        chart('Limit slots in use', 'Slots that ready and running tasks hold, by limit.', 'none', [
          '{{limit}}',
          'max by (limit) (muster_limit_slots_used)',
        ]),
        chart('Waiting at limits', 'Waiting tasks, by limit.', 'none', [
          '{{limit}}',
          'max by (limit) (muster_tasks_limited)',
        ]),
        chart(
          'Breakers',
          'Circuit breakers opened, probed and closed, per minute.',
          'none',
          ['opened {{breaker}}', `60 * ${rate('muster_breakers_opened_total', 'breaker')}`],
          ['probed {{breaker}}', `60 * ${rate('muster_breaker_probes_total', 'breaker')}`],
          ['closed {{breaker}}', `60 * ${rate('muster_breakers_closed_total', 'breaker')}`],
        ),
        chart('Connection state changes', 'State changes of RabbitMQ connections per minute, by new state.', 'none', [
          '{{state}}',
          `60 * ${rate('muster_bus_state_changes_total', 'state')}`,
        ]),
      ],
      RabbitMQ: [
        chart('Longest queues', 'The ten queues with the most ready messages.', 'none', [
          '{{queue}}',
          'topk(10, max by (queue) (rabbitmq_detailed_queue_messages_ready))',
        ]),
        chart('Queues without consumers', 'Ready messages in queues that have no consumer.', 'none', [
          '{{queue}}',
          'max by (queue) (rabbitmq_detailed_queue_messages_ready) > 0 and max by (queue) (rabbitmq_detailed_queue_consumers) == 0',
        ]),
        chart(
          'Memory',
          'Memory use of each node, as a fraction of the limit at which it blocks publishers.',
          'percentunit',
          ['{{instance}}', 'rabbitmq_process_resident_memory_bytes / rabbitmq_resident_memory_limit_bytes'],
        ),
        chart(
          'Free disk space',
          'Free disk space of each node. RabbitMQ blocks publishers at the limit.',
          'bytes',
          ['{{instance}}', 'rabbitmq_disk_space_available_bytes'],
          ['limit', 'max(rabbitmq_disk_space_available_limit_bytes)'],
        ),
        chart(
          'Messages',
          'Messages published and delivered on all nodes.',
          'ops',
          ['published', `sum(rate(rabbitmq_global_messages_received_total${RATE}))`],
          ['delivered', `sum(rate(rabbitmq_global_messages_delivered_total${RATE}))`],
        ),
        chart(
          'Connections',
          'Open connections and channels, by node.',
          'none',
          ['{{instance}}: connections', 'rabbitmq_connections'],
          ['{{instance}}: channels', 'rabbitmq_channels'],
        ),
      ],
      'HTTP API': [
        chart('Requests', 'HTTP requests served, by status.', 'reqps', [
          '{{status}}',
          rate('muster_http_requests_total', 'status'),
        ]),
        chart(
          'Response time, p95',
          'Response time by operation, including waits for results. Exemplars link to traces.',
          's',
          ['{{operation}}', quantile(0.95, 'muster_http_request_seconds', 'operation'), true],
        ),
        chart(
          'Event streams',
          'Open SSE and WebSocket streams on all API servers, and their limit.',
          'none',
          ['{{kind}}', 'sum by (kind) (muster_streams_open)'],
          ['allowed', 'sum(muster_streams_allowed)'],
        ),
      ],
      Processes: [
        chart('CPU', 'Cores used by each process.', 'none', [
          '{{instance}}',
          `rate(process_cpu_seconds_total{job="muster"}${RATE})`,
        ]),
        chart('Memory', 'Resident memory, by process.', 'bytes', [
          '{{instance}}',
          'process_resident_memory_bytes{job="muster"}',
        ]),
        chart('Event loop lag, p99', 'Timer delay. Lag above one second delays health checks and requests.', 's', [
          '{{instance}}',
          'nodejs_eventloop_lag_p99_seconds{job="muster"}',
        ]),
        chart(
          'Telemetry loss',
          'Undelivered spans, and gauges missing from scrapes, per minute.',
          'none',
          ['spans', `60 * sum(${perSecond('muster_spans_lost_total')})`],
          ['gauges: {{source}}', `60 * ${rate('muster_scrape_failures_total', 'source')}`],
        ),
      ],
      Logs: [
        logs(
          'Connections and loops',
          'Log lines for RabbitMQ and Redis connections, background loops and circuit breakers.',
          '{app="muster"} | json | event=~"bus.state|store.state|loop.failed|breaker.opened"',
        ),
      ],
    },
  },
  'dead-letters': {
    title: 'Dead Letters',
    description: 'Permanent failures, their reasons, and replays. `muster dlq groups` lists the errors.',
    variables: ['capability'],
    rows: {
      Now: [
        stat(
          'Unresolved',
          'Dead letters that are neither replayed nor discarded.',
          'none',
          'fleet:muster_dead_letters:max',
          [1, 100],
        ),
        stat(
          'New',
          'Dead letters added in the last hour.',
          'none',
          `sum(${increase('muster_letters_kept_total', '1h')})`,
          [1, 50],
        ),
        stat(
          'Replayed',
          'Dead letters replayed in the last 24 hours.',
          'none',
          `sum(${increase('muster_letters_redriven_total', '24h')})`,
        ),
        stat(
          'Discarded',
          'Dead letters discarded in the last 24 hours.',
          'none',
          `sum(${increase('muster_letters_discarded_total', '24h')})`,
        ),
        stat(
          'Malformed',
          'Malformed messages in the last 24 hours.',
          'none',
          `sum(${increase('muster_messages_malformed_total', '24h')})`,
          [1, 10],
        ),
        stat(
          'Parked',
          'Messages parked in the last 24 hours because no agent offered their capability.',
          'none',
          `sum(${increase('muster_messages_parked_total', '24h')})`,
          [1, 10],
        ),
      ],
      'New dead letters': [
        chart('By reason', 'Dead letters per minute.', 'none', [
          '{{reason}}',
          `60 * ${rate('muster_letters_kept_total', 'reason', of)}`,
        ]),
        chart('By capability', 'Dead letters per minute.', 'none', [
          '{{capability}}',
          `60 * ${rate('muster_letters_kept_total', 'capability', of)}`,
        ]),
        chart('Dead tasks', 'Dead tasks per minute, by reason, including those whose dependency failed.', 'none', [
          '{{reason}}',
          `60 * ${rate('muster_tasks_dead_total', 'reason', of)}`,
        ]),
        chart(
          'Retry rate',
          'Fraction of attempts that fail and are retried. A rise often precedes dead letters.',
          'percentunit',
          ['{{capability}}', RETRIED],
        ),
      ],
      Recovery: [
        chart('Unresolved', 'Dead letters that are neither replayed nor discarded.', 'none', [
          'unresolved',
          'max(muster_dead_letters)',
        ]),
        chart(
          'Replayed and discarded',
          'Dead letters replayed and discarded, per minute.',
          'none',
          ['replayed {{capability}}', `60 * ${rate('muster_letters_redriven_total', 'capability', of)}`],
          ['discarded {{capability}}', `60 * ${rate('muster_letters_discarded_total', 'capability', of)}`],
        ),
        chart('Restarted tasks', 'Dead tasks made ready again by a replay, per minute.', 'none', [
          '{{capability}}',
          `60 * ${rate('muster_tasks_redriven_total', 'capability', of)}`,
        ]),
        chart(
          'Parked and forwarded',
          'Messages parked, and forwarded once an agent offered their capability, per minute.',
          'none',
          ['parked', `60 * sum(${perSecond('muster_messages_parked_total')})`],
          ['forwarded', `60 * sum(${perSecond('muster_messages_forwarded_total')})`],
        ),
      ],
      Logs: [
        logs(
          'Dead tasks and malformed messages',
          'Log lines for dead tasks and malformed messages, with their errors.',
          '{app="muster", level="warning"} | json | event=~"task.dead|message.malformed"',
        ),
      ],
    },
  },
};

const WIDTH = { stat: 4, timeseries: 12, heatmap: 12, logs: 24 };
const HEIGHT = { stat: 4, timeseries: 8, heatmap: 8, logs: 10 };

function panelsOf(rows) {
  const panels = [];
  let y = 0;
  for (const [title, members] of Object.entries(rows)) {
    panels.push({
      id: panels.length + 1,
      type: 'row',
      title,
      collapsed: false,
      gridPos: { x: 0, y, w: 24, h: 1 },
      panels: [],
    });
    y += 1;
    let x = 0;
    for (const member of members) {
      const [w, h] = [WIDTH[member.type], HEIGHT[member.type]];
      panels.push({ id: panels.length + 1, ...panelOf(member), gridPos: { x, y, w, h } });
      x += w;
      if (x >= 24 || member === members.at(-1)) {
        x = 0;
        y += h;
      }
    }
  }
  return panels;
}

function panelOf({ type, title, description, unit, queries, thresholds }) {
  const datasource = type === 'logs' ? LOKI : PROMETHEUS;
  const targets = queries.map(([legendFormat, expr, exemplar = false], index) => ({
    refId: String.fromCharCode(65 + index),
    datasource,
    expr,
    ...(type === 'logs'
      ? { queryType: 'range' }
      : { legendFormat: legendFormat || '__auto', exemplar, ...(type === 'stat' ? { instant: true } : {}) }),
  }));
  if (type === 'logs')
    return {
      type,
      title,
      description,
      datasource,
      targets,
      fieldConfig: { defaults: { unit }, overrides: [] },
      options: { showTime: true, enableLogDetails: true, sortOrder: 'Descending' },
    };
  if (type === 'heatmap')
    return {
      type,
      title,
      description,
      datasource,
      // Converts cumulative buckets to one row each.
      targets: targets.map((target) => ({ ...target, format: 'heatmap' })),
      fieldConfig: { defaults: { unit }, overrides: [] },
      options: {
        calculate: false,
        yAxis: { unit },
        cellValues: { unit: 'ops' },
        color: { mode: 'scheme', scheme: 'Oranges' },
      },
    };
  const colours = [{ color: 'green', value: null }];
  if (thresholds !== undefined)
    colours.push({ color: 'orange', value: thresholds[0] }, { color: 'red', value: thresholds[1] });
  const defaults = { unit, min: 0, thresholds: { mode: 'absolute', steps: colours } };
  if (type === 'timeseries') defaults.custom = { fillOpacity: 10, showPoints: 'never' };
  const options =
    type === 'stat'
      ? { colorMode: 'value', graphMode: 'area', reduceOptions: { calcs: ['lastNotNull'] } }
      : { legend: { displayMode: 'list', placement: 'bottom' }, tooltip: { mode: 'multi', sort: 'desc' } };
  return { type, title, description, datasource, targets, fieldConfig: { defaults, overrides: [] }, options };
}

const source = (name, type, value) => ({
  name,
  type: 'datasource',
  query: type,
  label: name,
  hide: 0,
  current: { text: value, value },
  refresh: 1,
});
const VARIABLES = {
  capability: {
    name: 'capability',
    label: 'Capability',
    type: 'query',
    datasource: PROMETHEUS,
    // A capability may have tasks that were submitted before monitoring began, or by a program that was killed.
    query: `label_values({__name__=~"muster_(tasks_(submitted|started|dead)|letters_(kept|redriven|discarded))_total"}, capability)`,
    refresh: 2,
    includeAll: true,
    allValue: '.*',
    multi: true,
    sort: 1,
    current: { text: 'All', value: '$__all' },
  },
};

/** Maps each file name in deploy/grafana/dashboards/ to its content. */
function dashboards() {
  return Object.fromEntries(
    Object.entries(DASHBOARDS).map(([name, { title, description, variables, rows }]) => [
      `${name}.json`,
      {
        uid: `muster-${name}`,
        title,
        description,
        tags: ['muster'],
        schemaVersion: 39,
        version: 1,
        editable: false,
        graphTooltip: 1,
        refresh: '30s',
        time: { from: 'now-1h', to: 'now' },
        timezone: 'browser',
        templating: {
          list: [
            source('datasource', 'prometheus', 'prometheus'),
            source('logs', 'loki', 'loki'),
            ...variables.map((variable) => VARIABLES[variable]),
          ],
        },
        links: [
          {
            type: 'dashboards',
            title: 'Muster',
            tags: ['muster'],
            asDropdown: true,
            includeVars: true,
            keepTime: true,
          },
        ],
        panels: panelsOf(rows),
      },
    ]),
  );
}

module.exports = { dashboards };
