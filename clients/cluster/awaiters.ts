// Finds out whether a handler awaits the current call. stop() waits for the handlers, so a handler that awaits stop() would
// wait for itself. V8's asynchronous stack trace lists the functions that await a call. Unlike AsyncLocalStorage, it
// costs nothing until it is read, and it does not report a handler that only starts the call.

import { afterIo } from './waiting.ts'

/** Awaits `work` under a unique name. */
export type Marker = (work: () => unknown) => Promise<void>

/** What is looked for in a stack trace. */
export interface Mark {
  readonly name: string
}

/** Finds the marker of a task from the payload of its handler. */
export const markerByHeartbeat = new WeakMap<object, Marker>()

let markers = 0

/** Consumers and queues can be in separate bundles, each of which counts for itself. */
export function createMarker(kind: 'consumer' | 'queue'): Marker {
  const marker: Marker = async work => {
    await work()
  }
  return Object.defineProperty(marker, 'name', { value: `${kind}Handler_${markers++}_` })
}

/** Stands for the function that has called the current one, where no marker can be put around it, as in a `for await` loop. */
export function markerOfCaller(): Mark {
  return { name: stackFrames()[3]?.place ?? 'no caller' }
}

/** The caller must await the result directly, because the trace ends at a promise with several listeners. */
export async function findAwaiters(): Promise<(marker: Mark) => boolean> {
  // The callers start to await only after this function has returned its promise.
  await new Promise<void>(afterIo)
  return findCallers()
}

/** Finds the markers that call the current function, or await a function that does. */
export function findCallers(): (marker: Mark) => boolean {
  const frames = stackFrames()
  return ({ name }) => frames.some(each => each.name === name || each.place === name)
}

/** `place` is where the frame's function begins. The first frame is that of this function. */
function stackFrames(): readonly { name: string | null; place: string }[] {
  const { stackTraceLimit, prepareStackTrace } = Error
  // Reflect.set does not throw if the intrinsics are frozen. Source map tools would replace the names.
  Reflect.set(Error, 'stackTraceLimit', Number.POSITIVE_INFINITY)
  Reflect.set(Error, 'prepareStackTrace', (_: Error, frames: NodeJS.CallSite[]) =>
    frames.map(each => ({
      name: each.getFunctionName(),
      place: `${each.getFileName()}:${each.getEnclosingLineNumber()}:${each.getEnclosingColumnNumber()}`
    }))
  )
  const stack: unknown = new Error().stack
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  Reflect.set(Error, 'prepareStackTrace', prepareStackTrace)
  return Array.isArray(stack) ? stack : []
}
