// A client of Muster's HTTP API that waits out outages.
import { eventually } from '../../support/eventually.js';

/** Sends a POST if there is a body. Rejects with an error that has the API's `code`. */
export async function callApi(url: string, body?: object, { method = body ? 'POST' : 'GET', headers = {} } = {}) {
  const request = { method, headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(body) };
  const send = async () => {
    const response = await fetch(url, request);
    return { status: response.status, text: await response.text() };
  };
  const { status, text } = await eventually(send, (response) => response.status !== 503);
  const result = JSON.parse(text || 'null');
  if (status < 400) return result;
  throw Object.assign(new Error(`${method} ${url}: ${text}`), { code: result.code });
}

/** For `catch()`: resolves to undefined after these errors. */
export const ignoring =
  (...codes: string[]) =>
  (error: { code: string }): undefined => {
    if (!codes.includes(error.code)) throw error;
  };
