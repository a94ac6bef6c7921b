// The stages of a walk for what shared records quote of a tenant's work: the logs of triggers, the overview's
// reports about changed code, and the labels in charts.
import { LABEL, seriesName } from '../../../views/throughput/charts/measures.js';
import { selected } from './store.js';
import { type TenantVisit, taskPages, type Visit } from './visit.js';

export async function visitDeliveries({ instance: { ports }, owns, data, found }: Visit): Promise<void> {
  for (const { spec } of await ports.triggers.list())
    await found('deliveries', await data[0].deliveries(spec.name, (entry) => owns.event(entry)));
}

export async function visitMismatches({ instance: { ports }, owns, found }: Visit, tenant?: string): Promise<void> {
  const { mismatches } = ports;
  const erase = async (): Promise<void> => {
    await mismatches.erase(async (id, ofTenant) => (tenant === undefined ? owns.task(id) : ofTenant === tenant));
    // A manager counts again, without these workflows, which have ended.
    const quoted = await selected(await mismatches.missing(), ({ example }) => owns.task(example));
    if (quoted.length > 0) await mismatches.setMissing([]);
  };
  await found('histories', { count: 0, erase });
}

/** A chart sums the tasks of all tenants by label. A value that other work has too is not the tenant's. */
export async function visitCharts({ instance, tenant, data: [store], found }: TenantVisit): Promise<void> {
  const unshared = await store.labelSeries(tenant);
  if (unshared.size === 0) return;
  const own = new Set([...unshared.keys()].filter((series) => unshared.get(series)));
  // Series of release 0.2 name no tenant.
  for await (const page of taskPages(instance, { outline: true }))
    for (const task of page)
      for (const [name, value] of Object.entries(task.labels ?? {})) {
        const series = seriesName(LABEL + name, value);
        if (task.tenant !== tenant) unshared.delete(series);
        else if (unshared.has(series)) own.add(series);
      }
  const names = new Set([...own].filter((series) => unshared.has(series)));
  if (names.size > 0) await found('chart_series', { count: names.size, erase: () => store.deleteSeries(names) });
}
