// Moves the packed columns of one partition to and from PostgreSQL. The driver holds a value as one string of twice its
// size, so a large one is transferred in pieces.
import { PostgresUnavailable } from '../../../base/errors/errors.js';
import type { Postgres, Query } from '../../../base/postgres/client.js';
import type { Packed } from './packing.js';

const TABLES = { record: 'archived_trees', output: 'archived_trees', chunks: 'archived_chunks' } as const;
const COLUMNS = Object.keys(TABLES) as Column[];
const PIECE_BYTES = 1024 * 1024;

type Column = keyof typeof TABLES;

/** A row with firstPieces(). */
export type FirstPieces = Readonly<Record<'root' | 'read_at', string> & Partial<Record<Column, Buffer | null>>>;

/** The select list that read() continues. */
export const firstPieces = (...columns: Column[]): string =>
  `root, read_at, ${columns.map((column) => `substr(${column}, 1, ${PIECE_BYTES}) AS ${column}`)}`;

/** The value to insert, until complete() has replaced a large one. */
export const initial = (packed: Packed | null): Buffer | null =>
  typeof packed === 'function' ? Buffer.alloc(0) : packed;

export class PackedColumns {
  readonly #postgres: Postgres;
  readonly #part: number;

  constructor(postgres: Postgres, partition: number) {
    this.#postgres = postgres;
    this.#part = partition;
  }

  /** Call it in the transaction that has inserted the rows. No piece outlasts that transaction. */
  async complete(query: Query, root: string, values: Readonly<Record<Column, Packed | null>>): Promise<void> {
    const { schema } = this.#postgres;
    for (const column of COLUMNS) {
      const pieces = values[column];
      if (typeof pieces !== 'function') continue;
      let number = 0;
      for await (const piece of pieces())
        await query(`INSERT INTO ${schema}.archived_pieces VALUES ($1, $2, $3, $4)`, [
          root,
          this.#part,
          number++,
          piece,
        ]);
      await query(
        `WITH pieces AS (DELETE FROM ${schema}.archived_pieces WHERE root = $1 AND part = $2 RETURNING number, piece)
        UPDATE ${schema}.${TABLES[column]} SET ${column} = (SELECT string_agg(piece, ''::bytea ORDER BY number) FROM pieces)
        WHERE root = $1 AND part = $2`,
        [root, this.#part],
      );
    }
  }

  read(query: Query, row: FirstPieces, column: Column): Packed | null {
    const first = row[column] ?? null;
    return first === null || first.length < PIECE_BYTES ? first : () => this.#pieces(query, row, column);
  }

  async *#pieces(query: Query, row: FirstPieces, column: Column): AsyncGenerator<Buffer> {
    const { schema, where } = this.#postgres;
    let piece = row[column]!;
    yield piece;
    for (let from = 1 + PIECE_BYTES; piece.length === PIECE_BYTES; from += PIECE_BYTES) {
      const [next] = await query<{ piece: Buffer | null }>(
        `SELECT substr(${column}, $4, ${PIECE_BYTES}) AS piece FROM ${schema}.archived_trees
        LEFT JOIN ${schema}.archived_chunks USING (root, part) WHERE root = $1 AND part = $2 AND read_at = $3`,
        [row.root, this.#part, row.read_at, from],
      );
      if (!next?.piece) throw PostgresUnavailable(where, `archived tree '${row.root}' changed while it was being read`);
      piece = next.piece;
      yield piece;
    }
  }
}
