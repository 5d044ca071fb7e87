// Limits the threads of Node's pool that directory stores use. An operation on a hanging mount keeps its thread for as
// long as the mount hangs, and the logs need the same pool. The pool belongs to the process, and so do these counts.
import { Limiter } from '../files/limiter.ts'

const POOL_SIZE = Number(process.env.UV_THREADPOOL_SIZE) || 4
const FOR_EACH_DIRECTORY = Math.max(1, Math.floor(POOL_SIZE / 4))
const FOR_ALL = Math.max(1, Math.floor(POOL_SIZE / 2))

const ofAll = new Limiter(FOR_ALL)
const byDirectory = new Map<string, Limiter>()

/** `work` must use one thread at a time. If `signal` is aborted before its turn, it is not run. */
export async function withThread<T>(directory: string, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  const ofDirectory = byDirectory.get(directory) ?? new Limiter(FOR_EACH_DIRECTORY)
  byDirectory.set(directory, ofDirectory)
  try {
    // The directory's limit comes first, so that the queue of a hanging mount takes no place from the others.
    return await ofDirectory.run(() => ofAll.run(work, { signal }), { signal })
  } finally {
    if (byDirectory.get(directory)?.isIdle) byDirectory.delete(directory)
  }
}
