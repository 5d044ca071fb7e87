// The IPC requests between a broker and its parent process (moldau.brokers). A broker responds with its own state, and
// the parent responds with the state of all brokers. So the first broker's HTTP server can report on the whole machine.
import type { Arguments } from '../config/sources/sources.ts'
import type { ProcessLink } from '../runtime/process-link.ts'

export type ParentLink = ProcessLink<{
  /** Only the parent process answers this request. */
  settings: Arguments
  /** `ready`, or the reason why the broker is not ready. */
  readiness: string
  /** Each piece consists of whole lines. */
  metrics: readonly string[]
}>

/** How long the parent waits for a broker. A broker waits twice as long for the parent. */
export const ANSWER_MS = { settings: 30_000, readiness: 2_000, metrics: 5_000 } as const
