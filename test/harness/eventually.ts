// Waits for a condition by asking again, without a pause between the requests.

const WAIT_MS = 60_000

/** Repeats a request until `holds` accepts its result. */
export async function eventually<T>(ask: () => Promise<T>, holds: (result: T) => boolean): Promise<T> {
  const endMs = performance.now() + WAIT_MS
  for (;;) {
    const result = await ask()
    if (holds(result)) return result
    if (performance.now() > endMs) throw new Error(`the result is still ${JSON.stringify(result)}`)
  }
}
