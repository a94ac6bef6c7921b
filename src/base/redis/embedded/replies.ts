// The values that pass between the embedded server, its scripts and its connections. Redis and Lua count and compare
// bytes, so every string inside the server has one character for each byte.

/** A simple string reply, such as OK. */
export class Status {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** A reply of RESP2. Errors are thrown. */
export type Reply = string | number | null | Status | Reply[];

export const OK = new Status('OK');

const NOT_ASCII = /[\u0080-\uffff]/;

export const toBytes = (text: string): string => (NOT_ASCII.test(text) ? Buffer.from(text).toString('latin1') : text);

export const toText = (bytes: string): string =>
  NOT_ASCII.test(bytes) ? Buffer.from(bytes, 'latin1').toString() : bytes;

export const numberText = (value: number): string =>
  Number.isFinite(value) ? String(value) : String(value).replace('Infinity', 'inf');
