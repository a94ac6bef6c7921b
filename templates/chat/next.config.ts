import type { NextConfig } from 'next';

export default {
  // Muster reads its own files at run time, so it cannot be bundled.
  serverExternalPackages: ['muster'],
  // Its button would cover the message box on a narrow screen.
  devIndicators: false,
  // Otherwise `next dev` edits AGENTS.md.
  agentRules: false,
  experimental: { agentUpgrade: false },
} satisfies NextConfig;
