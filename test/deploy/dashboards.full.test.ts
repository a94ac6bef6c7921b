// The Grafana dashboards: every panel has a description and a provisioned data source. monitoring.full.test.ts checks their
// queries.
import { parse } from 'yaml';
import { dashboards, panelsOf } from './monitoring.js';
import { filledIn } from './promql.js';
import { expectQueries, itWith, read } from './tools.js';

describe('dashboards', () => {
  it('are the three standard dashboards and one for dead letters', () => {
    expect(dashboards.map(([, { title }]) => title).sort()).toEqual([
      'Agent Fleet Overview',
      'Dead Letters',
      'Multi-Agent Workflows',
      'Resource Management',
    ]);
    expect(new Set(dashboards.map(([, { uid }]) => uid)).size).toBe(dashboards.length);
  });

  it.each(dashboards)('%s: every panel has a description, a unit and an existing data source', (_, dashboard) => {
    const sources = new Map(
      dashboard.templating.list
        .filter(({ type }) => type === 'datasource')
        .map(({ name, query, current }) => [`$${name}`, [query, current.value]]),
    );
    expect([...sources.values()]).toEqual([
      ['prometheus', 'prometheus'],
      ['loki', 'loki'],
    ]);
    const panels = panelsOf(dashboard);
    for (const panel of panels) {
      expect([panel.title, panel.description]).toEqual([panel.title, expect.stringMatching(/^[A-Z0-9].*[.]$/)]);
      expect([panel.title, panel.fieldConfig?.defaults.unit]).toEqual([panel.title, expect.stringMatching(/^\w+$/)]);
      expect([panel.title, panel.datasource!.type]).toEqual([panel.title, sources.get(panel.datasource!.uid)![0]]);
      expect(panel.targets!.length).toBeGreaterThan(0);
    }
    expect(new Set(dashboard.panels.map(({ id }) => id)).size).toBe(dashboard.panels.length);
  });

  it.each(dashboards)('%s: no panels overlap', (_, dashboard) => {
    const cells = dashboard.panels.flatMap(({ gridPos: { x, y, w, h } }) =>
      Array.from({ length: w * h }, (_cell, i) => `${x + (i % w)},${y + Math.floor(i / w)}`),
    );
    expect(new Set(cells).size).toBe(cells.length);
    expect(dashboard.panels.every(({ gridPos: { x, w } }) => x + w <= 24)).toBe(true);
  });

  const queryOf = (title: string): string =>
    filledIn(dashboards.flatMap(([, one]) => panelsOf(one)).find((panel) => panel.title === title)!.targets![0]!.expr);

  itWith('promtool')('count the first burst of a counter, also after its process has ended, and only once', () => {
    const series = {
      'muster_letters_kept_total{capability="a",instance="m1"}': '_x20 20x200',
      'muster_letters_kept_total{capability="a",instance="m2"}': '_x20 12x3',
      'muster_checkpoints_total{kind="graph"}': '_x20 30x200',
      // Six scrapes are missing.
      'muster_checkpoints_total{kind="workflow"}': '900x14 _x6 900x200',
      'resource_lock_wait_seconds_bucket{le="0.1"}': '_x20 150x200',
      'resource_lock_wait_seconds_bucket{le="+Inf"}': '_x20 300x200',
    };
    expectQueries(series, [
      [queryOf('New'), '50m', { '{}': 32 }],
      [queryOf('New'), '100m', { '{}': 0 }],
      [queryOf('Checkpoint frequency'), '23m', { '{kind="graph"}': 6, '{kind="workflow"}': 0 }],
      [queryOf('Checkpoint frequency'), '30m', { '{kind="graph"}': 0, '{kind="workflow"}': 0 }],
      [queryOf('Lock contention'), '23m', { '{le="0.1"}': 0.5, '{le="+Inf"}': 1 }],
    ]);
  });

  it("correct every rate and increase of Muster's counters for the first burst", () => {
    const counted = dashboards
      .flatMap(([, one]) => panelsOf(one).flatMap(({ targets }) => targets!))
      .flatMap(({ expr }) => [...expr.matchAll(/(?:or )?\b(?:rate|increase)\((?!rabbitmq_|process_)\w+/g)].flat());
    expect(counted.length).toBeGreaterThan(50);
    expect(counted.filter((text) => !text.startsWith('or '))).toEqual([]);
  });

  it('Resource Management shows lock contention, state storage and checkpoint frequency', () => {
    const [, resources] = dashboards.find(([, { title }]) => title === 'Resource Management')!;
    expect(Object.fromEntries(panelsOf(resources).map(({ title, type }) => [title, type]))).toMatchObject({
      'Lock contention': 'heatmap',
      'State storage': 'timeseries',
      'Checkpoint frequency': 'timeseries',
    });
  });

  it('request exemplars only for metrics that have them', () => {
    const asking = dashboards.flatMap(([, dashboard]) =>
      panelsOf(dashboard).flatMap(({ targets }) => targets!.filter(({ exemplar }) => exemplar)),
    );
    expect(asking.length).toBeGreaterThan(3);
    for (const { expr } of asking) expect(expr).toMatch(/_seconds_bucket/);
  });

  it('refer to provisioned data sources, as do the data sources themselves', () => {
    const { datasources } = parse(read('deploy/grafana/provisioning/datasources/muster.yml')) as {
      datasources: { uid: string; type: string; jsonData: Record<string, unknown> }[];
    };
    expect(datasources.map(({ uid, type }) => [uid, type])).toEqual([
      ['prometheus', 'prometheus'],
      ['loki', 'loki'],
      ['jaeger', 'jaeger'],
    ]);
    const linked = [...JSON.stringify(datasources).matchAll(/"datasourceUid":"(\w+)"/g)].map((match) => match[1]!);
    expect(linked).toEqual(['jaeger', 'jaeger', 'loki']);
    const [{ matcherRegex }] = datasources[1]!.jsonData.derivedFields as [{ matcherRegex: string }];
    const line = '{"level":"info","trace_id":"d6272edbd2f303fd1175fc2b79024f75","msg":"x"}';
    expect(new RegExp(matcherRegex).exec(line)?.[1]).toBe('d6272edbd2f303fd1175fc2b79024f75');
  });

  it('query Loki only by labels that log lines have', () => {
    const selectors = dashboards
      .flatMap(([, dashboard]) => panelsOf(dashboard).filter(({ type }) => type === 'logs'))
      .flatMap(({ targets }) => targets!.map(({ expr }) => /^\{([^}]*)\}/.exec(expr)![1]!));
    expect(selectors.length).toBe(dashboards.length);
    const labels = selectors.flatMap((selector) => [...selector.matchAll(/(\w+)\s*=~?/g)].map((match) => match[1]!));
    expect([...new Set(labels)].filter((label) => !['app', 'env', 'component', 'level'].includes(label))).toEqual([]);
  });
});
