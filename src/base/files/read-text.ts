// Decodes bytes from users and other programs strictly: a replaced byte could not be restored later.

const UTF_8 = new TextDecoder('utf-8', { fatal: true });

export type ReadText = { readonly text: string } | { readonly problem: string };

/** Decodes UTF-8, or the declared `charset`, as fast as `Buffer.toString()`. Strips a byte-order mark. */
export function readText(bytes: Uint8Array, charset?: string): ReadText {
  let decoder: typeof UTF_8 | undefined;
  try {
    // The label 'utf-16' leaves the order to the byte-order mark, which TextDecoder does not read.
    const label = charset?.toLowerCase() === 'utf-16' && bytes[0] === 0xfe && bytes[1] === 0xff ? 'utf-16be' : charset;
    decoder = label === undefined ? UTF_8 : new TextDecoder(label, { fatal: true });
    // Without `stream`, some versions of Node read windows-1252 as Latin-1, which has no euro sign.
    return { text: decoder.decode(bytes, { stream: decoder.encoding === 'windows-1252' }) };
  } catch {
    // Dead-letter fingerprints hash these problems, so do not reword them.
    if (decoder === undefined)
      return { problem: `the charset ${JSON.stringify(charset)} is not known; send it as UTF-8` };
    return { problem: decoder.encoding === 'utf-8' ? notUtf8(bytes) : `it is not ${decoder.encoding.toUpperCase()}` };
  }
}

/** Names the first byte that is not valid UTF-8: the first that changes when it is decoded and encoded again. */
function notUtf8(bytes: Uint8Array): string {
  const again = new TextEncoder().encode(new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes));
  const differs = bytes.findIndex((byte, at) => byte !== again[at]);
  const at = differs < 0 ? bytes.length - 1 : differs;
  const lines = new TextDecoder().decode(bytes.subarray(0, at)).split('\n');
  const byte = bytes[at]!.toString(16).toUpperCase().padStart(2, '0');
  return `it is not UTF-8 (byte 0x${byte} at line ${lines.length}, column ${lines.at(-1)!.length + 1}); save or send it as UTF-8`;
}
