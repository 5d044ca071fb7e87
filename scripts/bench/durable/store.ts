// One interface to the logs and queues of all products.
import type { Row } from './rows.ts'

export interface Task {
  readonly product: 'moldau' | 'nats' | 'redis' | 'pg-boss'
  /** On 127.0.0.1, one for each node. */
  readonly ports: readonly number[]
  /** Has the npm packages of the peers. */
  readonly packages: string
  readonly row: Row
}

export type Handler = (payload: string | Buffer) => unknown

/** A new log or queue with the name of the row. Each write resolves when it is fsynced. */
export interface Store {
  write(payload: string): Promise<unknown>
  writeAll(payloads: string[]): Promise<unknown>
  /** A reader of a log starts at its first record. Resolves with the function that stops the reader. */
  read(handler: Handler, concurrency: number): Promise<() => Promise<unknown>>
  /** The number of payloads, if none was read. */
  count(): Promise<number>
  /** Frees the server's memory for the next row. */
  remove?(): Promise<unknown>
}

/** Loads a package. The peers are no dependencies, so they have no types here. */
// biome-ignore lint/suspicious/noExplicitAny: see above
export type Load = (name: string) => any

export const HOST = '127.0.0.1'

/** Repeats `step` until the returned function is called. */
export function looping(step: () => Promise<unknown>): () => Promise<void> {
  let isRunning = true
  const run = async (): Promise<void> => {
    while (isRunning) await step()
  }
  const ended = run()
  return () => {
    isRunning = false
    return ended
  }
}
