# How docs/openapi.json is linted: npx redocly lint docs/openapi.json
extends: [recommended-strict]
rules:
  # Probes and documents need no credentials and take no input.
  operation-4xx-response: off
  # What answers 101 has no answer of 200: a WebSocket. Every other operation is called with success in test/interfaces/api/document.full.test.ts.
  operation-2xx-response: off
