// A queue of uncommitted writes, each with a timeout. The timeout is the same for all writes, so the oldest write
// always expires first, and one timer is enough. Reads that depend on uncommitted records wait in the same queue.
import { ErrorCode } from '../../protocol/errors.ts'
import { isFailure } from '../../protocol/failure.ts'

/** A response, or the error code if there is no response. */
export type Outcome<T> =
  { readonly errorCode: 0; readonly response: T } | { readonly errorCode: number; readonly response: null }

export function refuse(errorCode: number): Promise<{ readonly errorCode: number; readonly response: null }> {
  return Promise.resolve({ errorCode, response: null })
}

interface Write {
  readonly atMs: number
  isDone: boolean
  readonly giveUp: () => void
}

export class PendingWrites {
  readonly #writes: Write[] = []

  get earliestMs(): number {
    return this.#writes[0]?.atMs ?? Infinity
  }

  /**
   * Resolves with the response or with the error code of a failure. If the write is still pending at the time `atMs`,
   * resolves with `lateCode`; the records may still be committed later.
   */
  add<T>(
    response: { then(done: (response: T) => void, failed: (error: unknown) => void): void },
    atMs: number,
    lateCode: number
  ): Promise<Outcome<T>> {
    return new Promise((resolve, reject) => {
      const fail = (errorCode: number): void => resolve({ errorCode, response: null })
      const write: Write = { atMs, isDone: false, giveUp: () => fail(lateCode) }
      this.#writes.push(write)
      response.then(
        committed => {
          this.#done(write)
          resolve({ errorCode: 0, response: committed })
        },
        error => {
          this.#done(write)
          if (isFailure(error)) fail(codeOf(error.code))
          else reject(error)
        }
      )
    })
  }

  giveUpDue(nowMs: number): void {
    while (this.earliestMs <= nowMs) this.#writes.shift()?.giveUp()
  }

  #done(write: Write): void {
    write.isDone = true
    while (this.#writes[0]?.isDone) this.#writes.shift()
  }
}

/** The error codes of CoordinatorOperationExceptionHelper.java. After NOT_COORDINATOR, clients look for the coordinator
 *  again. */
function codeOf(code: string): number {
  return code === 'ERR_TOO_LARGE' ? ErrorCode.UNKNOWN_SERVER_ERROR : ErrorCode.NOT_COORDINATOR
}
