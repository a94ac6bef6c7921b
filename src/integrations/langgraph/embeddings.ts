// Charges LangChain's embedding models, which report nothing to callbacks. Python's are in _embeddings.py.
import { currentWork } from '../../core/context/running-work.js';
import type { Price } from '../ai/prices.js';
import { meterOfWork } from './meter.js';
import { describeEmbedding } from './model-calls.js';

/** An embedding model of LangChain. */
export interface Embedder {
  /** Resolves to one vector for each string. */
  embedDocuments(texts: string[]): Promise<number[][]>;
  /** Resolves to the vector of a query. */
  embedQuery(text: string): Promise<number[]>;
}

/**
 * Reserves and charges the calls that handlers make to an embedding model. LangChain drops their usage, so it is
 * estimated.
 */
export class MeteredEmbeddings implements Embedder {
  readonly #model: Embedder;
  readonly #prices: Readonly<Record<string, Price>> | undefined;

  /** `prices` are by model name, in USD per million tokens. */
  constructor(model: Embedder, options: { readonly prices?: Readonly<Record<string, Price>> } = {}) {
    this.#model = model;
    this.#prices = options.prices;
  }

  /** Resolves to one vector for each string. Rejects with BUDGET_SPENT or PRICE_UNKNOWN. */
  embedDocuments(texts: string[]): Promise<number[][]> {
    return this.#charged(texts, () => this.#model.embedDocuments(texts));
  }

  /** Resolves to the vector of a query. Rejects with BUDGET_SPENT or PRICE_UNKNOWN. */
  embedQuery(text: string): Promise<number[]> {
    return this.#charged([text], () => this.#model.embedQuery(text));
  }

  async #charged<T>(texts: readonly string[], embed: () => Promise<T>): Promise<T> {
    const meter = meterOfWork(currentWork());
    if (meter === undefined || texts.length === 0) return embed();
    return meter.around({ ...describeEmbedding(this.#model, texts), prices: this.#prices }, embed);
  }
}
