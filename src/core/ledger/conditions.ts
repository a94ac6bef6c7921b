// Builds the WHERE clause of a query on the journal or the charges.
import { storable, storableJson } from '../../base/postgres/text.js';

/** Values by label name. null matches any value. */
export type LabelFilter = Readonly<Record<string, string | null>>;

export class Conditions {
  readonly values: unknown[] = [];
  readonly #parts: string[] = [];

  /** The placeholder of a new parameter. */
  parameter(value: unknown): string {
    return `$${this.values.push(typeof value === 'string' ? storable(value) : value)}`;
  }

  add(condition: string): void {
    this.#parts.push(condition);
  }

  /** Filters by the columns `tenant` and `labels`. */
  /** `otherwise`: a condition under which a row need not have the labels. */
  addOwner(tenant: string | undefined, labels: LabelFilter = {}, otherwise?: string): void {
    if (tenant !== undefined) this.add(`tenant = ${this.parameter(tenant)}`);
    for (const [name, value] of Object.entries(labels)) {
      const has =
        value === null
          ? `labels ? ${this.parameter(name)}`
          : `labels @> ${this.parameter(storableJson({ [name]: value }))}::jsonb`;
      this.add(otherwise === undefined ? has : `(${has} OR ${otherwise})`);
    }
  }

  get sql(): string {
    return this.#parts.join(' AND ') || 'true';
  }
}
