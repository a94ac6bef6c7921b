// One process's sums for one period, with a bounded number of series.
import {
  addMeasures,
  CAPABILITY,
  LABELS_OVERFLOW,
  MEASURE,
  type Measures,
  overflowOf,
  type Period,
  seriesName,
  TOTAL,
} from './measures.js';

export const MAX_CAPABILITIES = 100;
export const MAX_LABELS = 8;
export const MAX_LABEL_VALUES = 20;
const MAX_UNITS = 10;

/** A dimension and its value. */
export type Group = readonly [dimension: string, value: string];

/** The first series to appear are listed, so a listed series is complete. The total includes the unlisted ones. */
export class Tally {
  readonly #series = new Map<string, Measures>();
  /** The listed series, by dimension and value. */
  readonly #listed = new Map<string, Map<string, string>>([[CAPABILITY, new Map()]]);
  readonly #units = new Set<string>();
  /** The series of labels that have counted the work of only one tenant. */
  readonly #owners = new Map<string, string>();
  #changed = new Set<string>();

  /** Adds to the total and to each group. */
  add(measures: Measures, groups: readonly Group[], tenant?: string): void {
    const kept = this.#withListedUnits(measures);
    this.#addTo(TOTAL, kept);
    for (const group of groups) this.addToGroup(kept, group, tenant);
  }

  addToGroup(measures: Measures, [dimension, value]: Group, tenant?: string): void {
    let values = this.#listed.get(dimension);
    if (values === undefined && this.#listed.size <= MAX_LABELS) {
      values = new Map();
      this.#listed.set(dimension, values);
    }
    if (values?.has(value) === false && values.size < (dimension === CAPABILITY ? MAX_CAPABILITIES : MAX_LABEL_VALUES))
      values.set(value, seriesName(dimension, value));
    const series = values?.get(value);
    if (series !== undefined && dimension !== CAPABILITY) this.#attribute(series, tenant);
    if (series !== undefined) this.#addTo(series, measures);
    else this.#addTo(values === undefined ? LABELS_OVERFLOW : overflowOf(dimension), {});
  }

  get isStored(): boolean {
    return this.#changed.size === 0;
  }

  /** Passes the series that changed to `put`. If it rejects, the next call passes them again. */
  async store(put: (series: Period) => Promise<void>): Promise<void> {
    const names = this.#changed;
    this.#changed = new Set();
    try {
      await put(new Map([...names].map((name) => [name, this.#stored(name)])));
    } catch (error) {
      for (const name of names) this.#changed.add(name);
      throw error;
    }
  }

  #attribute(series: string, tenant: string | undefined): void {
    if (tenant !== undefined && !this.#series.has(series)) this.#owners.set(series, tenant);
    else if (tenant !== this.#owners.get(series)) this.#owners.delete(series);
  }

  #stored(series: string): Measures {
    const owner = this.#owners.get(series);
    return { ...this.#series.get(series), ...(owner !== undefined && { [MEASURE.owner + owner]: 1 }) };
  }

  #addTo(series: string, measures: Measures): void {
    this.#series.set(series, addMeasures(this.#series.get(series) ?? {}, measures));
    this.#changed.add(series);
  }

  #withListedUnits(measures: Measures): Measures {
    let kept = measures;
    for (const name in measures) {
      const unit = name.slice(1);
      if (!(name.startsWith(MEASURE.cost) || name.startsWith(MEASURE.replaced)) || this.#units.has(unit)) continue;
      if (this.#units.size < MAX_UNITS) this.#units.add(unit);
      else kept = Object.fromEntries(Object.entries(kept).filter(([other]) => other !== name));
    }
    return kept;
  }
}
