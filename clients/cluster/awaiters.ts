// Finds out whether a handler awaits the current call. stop() waits for the handlers, so a handler that awaits stop() would
// wait for itself. V8's asynchronous stack trace lists the functions that await a call. Unlike AsyncLocalStorage, it
// costs nothing until it is read, and it does not report a handler that only starts the call.

import { afterIo } from './waiting.ts'

/** Awaits `work` under a unique name. */
export type Marker = (work: () => Promise<void>) => Promise<void>

/** Finds the marker of a task from the payload of its handler. */
export const markerByHeartbeat = new WeakMap<object, Marker>()

let markers = 0

export function createMarker(): Marker {
  const marker: Marker = async work => {
    await work()
  }
  return Object.defineProperty(marker, 'name', { value: `consumerHandler_${markers++}_` })
}

/** The caller must await the result directly, because the trace ends at a promise with several listeners. */
export async function findAwaiters(): Promise<(marker: Marker) => boolean> {
  // The callers start to await only after this function has returned its promise.
  await new Promise<void>(afterIo)
  return findCallers()
}

/** Finds the markers that call the current function, or await a function that does. */
export function findCallers(): (marker: Marker) => boolean {
  const { stackTraceLimit, prepareStackTrace } = Error
  // Reflect.set does not throw if the intrinsics are frozen. Source map tools would replace the names.
  Reflect.set(Error, 'stackTraceLimit', Number.POSITIVE_INFINITY)
  Reflect.set(Error, 'prepareStackTrace', (_: Error, frames: NodeJS.CallSite[]) =>
    frames.map(each => each.getFunctionName())
  )
  const stack = String(new Error().stack)
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  Reflect.set(Error, 'prepareStackTrace', prepareStackTrace)
  return marker => stack.includes(marker.name)
}
