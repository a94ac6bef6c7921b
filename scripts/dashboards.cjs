// The Grafana dashboards of deploy/grafana/dashboards/, as tables: what a panel is called, what it says, its unit and its queries.
// `npm run generate` writes the JSON; a test holds the files to this, and each query to promtool and to the metrics there really are.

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

// A series does not exist before its first count, and rate() and increase() ignore its first sample. So a series that began within the
// window counts with its whole value. `before`: how long it must have been absent, so that a few missed scrapes do not make it new.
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
    description: 'Who is there, how busy they are, and how long they take.',
    variables: ['capability'],
    rows: {
      Now: [
        stat(
          'Agents here',
          'Agents that joined and are not offline.',
          'none',
          'sum(fleet:agent_registry_size:max{status!="offline"})',
        ),
        stat(
          'Offline',
          'Agents whose lease ran out, or that left, and are still known.',
          'none',
          'fleet:agent_registry_size:max{status="offline"}',
          [0, 1],
        ),
        stat(
          'Utilisation',
          'Busy slot-seconds by slot-seconds over five minutes: 1 means that every slot is busy.',
          'percentunit',
          'fleet:muster_agent_utilisation:ratio5m',
          [0.8, 0.95],
        ),
        stat(
          'Longest silence',
          'Time since the last heartbeat of the agent that is silent the longest. Stale after 90 s.',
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
          'Taken back',
          'Tasks taken from agents that vanished, within an hour.',
          'none',
          `sum(${increase('muster_tasks_rescued_total{cause!="handed_back"}', '1h')})`,
          [1, 20],
        ),
      ],
      Agents: [
        chart('Agents by status', 'Every manager tells the same; the largest is shown.', 'none', [
          '{{status}}',
          'max by (status) (agent_registry_size)',
        ]),
        chart(
          'Slots',
          'Tasks that agents may handle at once, and do.',
          'none',
          ['offered', 'sum(muster_agent_slots)'],
          ['busy', 'sum(muster_agent_busy_slots)'],
        ),
        chart('Busiest agents', 'The ten with the highest utilisation over the last minute.', 'percentunit', [
          '{{agent}}',
          'topk(10, max by (agent) (muster_agent_utilisation))',
        ]),
        chart('Most silent agents', 'Time since the last heartbeat: the ten longest.', 's', [
          '{{agent}}',
          'topk(10, max by (agent) (agent_heartbeat_lag_seconds))',
        ]),
        chart(
          'Comings and goings',
          'Agents that joined and left, per minute.',
          'none',
          ['joined', `60 * sum(${perSecond('muster_agents_joined_total')})`],
          ['left: {{reason}}', `60 * ${rate('muster_agents_left_total', 'reason')}`],
          ['stale', `60 * sum(${perSecond('muster_agents_stale_total')})`],
        ),
        chart('Blocked event loops', 'Times that a handler blocked the event loop of its agent, per minute.', 'none', [
          '{{instance}}',
          `60 * ${rate('muster_agent_stalls_total', 'instance')}`,
        ]),
      ],
      'What they do': [
        chart('Attempts started', 'By capability.', 'ops', [
          '{{capability}}',
          rate('muster_tasks_started_total', 'capability', of),
        ]),
        chart('Duration of tasks, p95', 'Of the attempt that completed the task. Points are traces.', 's', [
          '{{capability}}',
          quantile(0.95, 'muster_task_duration_seconds', 'capability', of),
          true,
        ]),
        chart('Requests', 'Asked of agents, by action.', 'reqps', [
          '{{action}}',
          rate('agent_requests_total', 'action'),
        ]),
        chart('Duration of requests, p95', 'From asking to reply, error or timeout. Points are traces.', 's', [
          '{{action}}',
          quantile(0.95, 'agent_request_duration_seconds', 'action'),
          true,
        ]),
        chart(
          'Requests that fail',
          'Answered with an error, or not in time.',
          'reqps',
          ['{{action}}: error', rate('agent_request_errors_total', 'action')],
          ['{{action}}: timeout', rate('agent_request_timeouts_total', 'action')],
        ),
        chart('Registry lookups, p99', 'How long a search for agents takes.', 's', [
          'p99',
          quantile(0.99, 'agent_registry_lookup_duration_seconds', ''),
        ]),
        chart('Registry lookups', 'Searches for agents, and those that found none.', 'ops', [
          '{{outcome}}',
          rate('agent_registry_lookups_total', 'outcome'),
        ]),
      ],
      Logs: [
        logs(
          'Warnings and errors of agents',
          'The lines that agents write, from warning up.',
          '{app="muster", component="agent", level=~"warning|error"}',
        ),
      ],
    },
  },
  workflows: {
    title: 'Multi-Agent Workflows',
    description: 'Runs of tasks and the road of their tasks: submitted, waiting, started, retried, completed.',
    variables: ['capability'],
    rows: {
      Now: [
        stat(
          'Runs under way',
          'Runs of several tasks that are not over.',
          'none',
          'sum(max by (workflow_type) (workflows_active))',
        ),
        stat(
          'Runs that failed',
          'Share of the runs that finished within an hour.',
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
        stat('Running', 'Tasks that an agent holds.', 'none', 'max(muster_tasks_running)'),
        stat(
          'Waiting for a moment',
          'Scheduled tasks, and those between two attempts.',
          'none',
          'max(muster_tasks_timed)',
        ),
        stat(
          'Wait of urgent tasks, p95',
          'From ready to started, class P0.',
          's',
          quantile(0.95, 'muster_task_wait_seconds', '', '{priority="P0"}'),
          [5, 30],
        ),
      ],
      Runs: [
        chart(
          'Runs',
          'Submitted and finished, per minute.',
          'none',
          ['submitted', `60 * sum(${perSecond('muster_runs_submitted_total')})`],
          ['{{status}}', `60 * ${rate('workflow_duration_seconds_count', 'status')}`],
        ),
        chart('Under way, by type', 'Runs that are not over, by their label workflow_type.', 'none', [
          '{{workflow_type}}',
          'max by (workflow_type) (workflows_active)',
        ]),
        chart(
          'Duration of runs',
          'From submission to the end of the last task. Points are traces.',
          's',
          ['p50 {{status}}', quantile(0.5, 'workflow_duration_seconds', 'status'), true],
          ['p95 {{status}}', quantile(0.95, 'workflow_duration_seconds', 'status')],
        ),
        chart('Duration by type, p95', 'Of the runs that completed.', 's', [
          '{{workflow_type}}',
          quantile(0.95, 'workflow_duration_seconds', 'workflow_type', '{status="completed"}'),
        ]),
        chart('Steps', 'Tasks of runs that completed, by the type of their run.', 'ops', [
          '{{workflow_type}}',
          rate('workflow_steps_total', 'workflow_type'),
        ]),
        chart('Failures, by type', 'Runs that ended with a task dead or cancelled, per hour.', 'none', [
          '{{workflow_type}}',
          `sum by (workflow_type) (${increase('workflow_failures_total', '1h')})`,
        ]),
      ],
      Tasks: [
        chart('Waiting by class', 'Tasks ready or dispatched. P0 goes first.', 'none', [
          '{{priority}}',
          'max by (priority) (muster_queue_ready)',
        ]),
        chart('Wait, p95', 'From ready to started, by class. Points are traces.', 's', [
          '{{priority}}',
          quantile(0.95, 'muster_task_wait_seconds', 'priority', of),
          true,
        ]),
        chart(
          'Road of tasks',
          'How many pass each hop per second. Lines that part show where work piles up.',
          'ops',
          ['submitted', `sum(${perSecond(`muster_tasks_submitted_total${of}`)})`],
          ['dispatched', `sum(${perSecond(`muster_tasks_dispatched_total${of}`)})`],
          ['started', `sum(${perSecond(`muster_tasks_started_total${of}`)})`],
          ['completed', `sum(${perSecond(`muster_tasks_completed_total${of}`)})`],
        ),
        chart(
          'What does not go well',
          'Attempts that failed, tasks given up, cancelled, taken back, put off at a breaker.',
          'ops',
          ['retried', `sum(${perSecond(`muster_tasks_retried_total${of}`)})`],
          ['given up', `sum(${perSecond(`muster_tasks_dead_total${of}`)})`],
          ['cancelled', `sum(${perSecond(`muster_tasks_cancelled_total${of}`)})`],
          ['taken back', `sum(${perSecond(`muster_tasks_rescued_total${of}`)})`],
          ['put off', `sum(${perSecond(`muster_tasks_put_off_total${of}`)})`],
        ),
        chart('Attempts that fail', 'Share of attempts, by capability.', 'percentunit', ['{{capability}}', RETRIED]),
        chart(
          'Duplicates and latecomers',
          'Messages that were dropped, reports that changed nothing: the price of at-least-once.',
          'ops',
          ['duplicate messages', `sum(${perSecond(`muster_tasks_duplicate_total${of}`)})`],
          ['late reports', `sum(${perSecond(`muster_tasks_stale_total${of}`)})`],
          ['submitted again', `sum(${perSecond(`muster_tasks_deduplicated_total${of}`)})`],
        ),
      ],
      Schedules: [
        chart('Tasks made by schedules', 'Per minute.', 'none', [
          '{{schedule}}',
          `60 * ${rate('muster_schedules_fired_total', 'schedule')}`,
        ]),
        chart('How late schedules are, p95', 'From the moment of a schedule to its task.', 's', [
          'p95',
          quantile(0.95, 'muster_schedule_delay_seconds', ''),
        ]),
        chart('Moments given up', 'Missed, or met by a task of the same schedule that still ran; per hour.', 'none', [
          '{{schedule}}: {{reason}}',
          `sum by (schedule, reason) (${increase('muster_schedules_skipped_total', '1h')})`,
        ]),
      ],
      Logs: [
        logs(
          'Runs and failed attempts',
          'What is logged of runs, retries and tasks that die.',
          '{app="muster"} | json | event=~"run.finished|task.retrying|task.dead"',
        ),
      ],
    },
  },
  resources: {
    title: 'Resource Management',
    description: 'What work waits for: locks, limits, breakers, the broker, the store, and the processes themselves.',
    variables: [],
    rows: {
      Now: [
        stat('Broker', 'The worst connection of any process: 1 is connected.', 'none', 'min(muster_bus_ready)'),
        stat(
          'Broker blocks',
          '1: RabbitMQ takes no new messages (memory or disk alarm).',
          'none',
          'max(muster_bus_blocked)',
          [0.5, 1],
        ),
        stat('Store', 'The worst connection of any process: 1 is connected.', 'none', 'min(muster_store_ready)'),
        stat('Open breakers', 'Circuit breakers that are not closed.', 'none', 'max(muster_breakers_open)', [1, 5]),
        stat(
          'Waiting at limits',
          'Tasks that a limit holds back.',
          'none',
          'sum(max by (limit) (muster_tasks_limited))',
          [100, 1000],
        ),
        stat(
          'Failures of loops',
          'Of background loops, within an hour. They go on by themselves.',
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
        chart('Slots of limits', 'Held by tasks that are ready or running.', 'none', [
          '{{limit}}',
          'max by (limit) (muster_limit_slots_used)',
        ]),
        chart('Waiting at limits', 'Tasks held back, by limit.', 'none', [
          '{{limit}}',
          'max by (limit) (muster_tasks_limited)',
        ]),
        chart(
          'Breakers',
          'Opened, probed and closed, per minute.',
          'none',
          ['opened {{breaker}}', `60 * ${rate('muster_breakers_opened_total', 'breaker')}`],
          ['probed {{breaker}}', `60 * ${rate('muster_breaker_probes_total', 'breaker')}`],
          ['closed {{breaker}}', `60 * ${rate('muster_breakers_closed_total', 'breaker')}`],
        ),
        chart('Changes of connections', 'To the broker, by the state they came to, per minute.', 'none', [
          '{{state}}',
          `60 * ${rate('muster_bus_state_changes_total', 'state')}`,
        ]),
      ],
      RabbitMQ: [
        chart('Longest queues', 'Messages ready, the ten longest.', 'none', [
          '{{queue}}',
          'topk(10, max by (queue) (rabbitmq_detailed_queue_messages_ready))',
        ]),
        chart('Queues without consumers', 'Queues with messages that nobody takes.', 'none', [
          '{{queue}}',
          'max by (queue) (rabbitmq_detailed_queue_messages_ready) > 0 and max by (queue) (rabbitmq_detailed_queue_consumers) == 0',
        ]),
        chart('Memory', 'Of each node, as a share of what it may use before it stops publishers.', 'percentunit', [
          '{{instance}}',
          'rabbitmq_process_resident_memory_bytes / rabbitmq_resident_memory_limit_bytes',
        ]),
        chart(
          'Disk left',
          'Of each node. Publishers are stopped at the limit.',
          'bytes',
          ['{{instance}}', 'rabbitmq_disk_space_available_bytes'],
          ['limit', 'max(rabbitmq_disk_space_available_limit_bytes)'],
        ),
        chart(
          'Messages',
          'Published and delivered, by all nodes.',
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
        chart('Requests', 'Answered, by status.', 'reqps', [
          '{{status}}',
          rate('muster_http_requests_total', 'status'),
        ]),
        chart(
          'Time to answer, p95',
          'By operation; those that wait for a result take as long as it. Points are traces.',
          's',
          ['{{operation}}', quantile(0.95, 'muster_http_request_seconds', 'operation'), true],
        ),
        chart(
          'Streams of live events',
          'Open at all APIs, by server-sent events and by WebSocket; and how many there may be.',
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
        chart('Memory', 'Resident, by process.', 'bytes', [
          '{{instance}}',
          'process_resident_memory_bytes{job="muster"}',
        ]),
        chart('Event loop lag, p99', 'How late a timer is. Probes and leases suffer above a second.', 's', [
          '{{instance}}',
          'nodejs_eventloop_lag_p99_seconds{job="muster"}',
        ]),
        chart(
          'What telemetry loses',
          'Spans without a collector, and gauges missing from scrapes, per minute.',
          'none',
          ['spans', `60 * sum(${perSecond('muster_spans_lost_total')})`],
          ['gauges: {{source}}', `60 * ${rate('muster_scrape_failures_total', 'source')}`],
        ),
      ],
      Logs: [
        logs(
          'Connections and loops',
          'What is logged of broker, store and background loops.',
          '{app="muster"} | json | event=~"bus.state|store.state|loop.failed|breaker.opened"',
        ),
      ],
    },
  },
  'dead-letters': {
    title: 'Dead Letters',
    description: 'What was given up, why, and what became of it. `muster dlq groups` names what failed.',
    variables: ['capability'],
    rows: {
      Now: [
        stat('Kept', 'Dead letters that nobody has decided on.', 'none', 'fleet:muster_dead_letters:max', [1, 100]),
        stat('New', 'Within an hour.', 'none', `sum(${increase('muster_letters_kept_total', '1h')})`, [1, 50]),
        stat('Tried anew', 'Within a day.', 'none', `sum(${increase('muster_letters_redriven_total', '24h')})`),
        stat('Discarded', 'Within a day.', 'none', `sum(${increase('muster_letters_discarded_total', '24h')})`),
        stat(
          'Unreadable',
          'Messages that could not be read, within a day.',
          'none',
          `sum(${increase('muster_messages_malformed_total', '24h')})`,
          [1, 10],
        ),
        stat(
          'Parked',
          'Messages for which no agent was there, within a day.',
          'none',
          `sum(${increase('muster_messages_parked_total', '24h')})`,
          [1, 10],
        ),
      ],
      Arriving: [
        chart('By reason', 'Dead letters per minute.', 'none', [
          '{{reason}}',
          `60 * ${rate('muster_letters_kept_total', 'reason', of)}`,
        ]),
        chart('By capability', 'Dead letters per minute.', 'none', [
          '{{capability}}',
          `60 * ${rate('muster_letters_kept_total', 'capability', of)}`,
        ]),
        chart(
          'Tasks given up',
          'Per minute, by reason; those that fell with another have a reason of their own.',
          'none',
          ['{{reason}}', `60 * ${rate('muster_tasks_dead_total', 'reason', of)}`],
        ),
        chart('Attempts that fail', 'Share of attempts: what may die soon.', 'percentunit', [
          '{{capability}}',
          RETRIED,
        ]),
      ],
      'Going back': [
        chart('Kept', 'Dead letters over time.', 'none', ['kept', 'max(muster_dead_letters)']),
        chart(
          'Tried anew and discarded',
          'Per minute.',
          'none',
          ['tried anew {{capability}}', `60 * ${rate('muster_letters_redriven_total', 'capability', of)}`],
          ['discarded {{capability}}', `60 * ${rate('muster_letters_discarded_total', 'capability', of)}`],
        ),
        chart('Tasks made ready again', 'By redriving, with what fell with them, per minute.', 'none', [
          '{{capability}}',
          `60 * ${rate('muster_tasks_redriven_total', 'capability', of)}`,
        ]),
        chart(
          'Parked and forwarded',
          'Messages that waited for somebody to offer their capability, per minute.',
          'none',
          ['parked', `60 * sum(${perSecond('muster_messages_parked_total')})`],
          ['forwarded', `60 * sum(${perSecond('muster_messages_forwarded_total')})`],
        ),
      ],
      Logs: [
        logs(
          'Deaths',
          'Tasks that were given up and messages that could not be read, with the error.',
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
    query: 'label_values(muster_tasks_submitted_total, capability)',
    refresh: 2,
    includeAll: true,
    allValue: '.*',
    multi: true,
    sort: 1,
    current: { text: 'All', value: '$__all' },
  },
};

/** File name below deploy/grafana/dashboards/ -> content. */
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
