const { gunzipSync, gzipSync } = require('node:zlib');

/** Changes the JSON of a snapshot, and the records of the archive, which its SQL holds as gzip in hexadecimal. */
function rewritten(snapshot, change) {
  const changePacked = (hex) => gzipSync(change(gunzipSync(Buffer.from(hex, 'hex')).toString())).toString('hex');
  const parts = JSON.stringify(snapshot).split(/(?<='\\\\x)(1f8b[0-9a-f]+)/);
  return JSON.parse(parts.map((part, i) => (i % 2 === 0 ? change(part) : changePacked(part))).join(''));
}

module.exports = { rewritten };
