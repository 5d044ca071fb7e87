// Operational failures: errors that can occur in a correct program, such as a full disk, a wrong checksum or a
// malformed frame. They are thrown, and broker/handlers/dispatch.ts converts them to protocol error codes. A function
// that knows the protocol error code returns the code instead of throwing. A bug causes an AssertionError.

/** All operational failures, by code, with their meaning. */
export const FAILURES = {
  ERR_MALFORMED: 'bytes that do not follow the wire format',
  ERR_UNSUPPORTED_VERSION: 'an API or a version that this broker does not support',
  ERR_CORRUPT_BATCH: 'a record batch whose checksum or structure is wrong',
  ERR_INVALID_RECORD: 'a record that violates the rules of its topic',
  ERR_TOO_LARGE: 'more bytes than the limit allows, before or after decompression',
  ERR_LIMIT: 'more than a broker with this much memory can remember or build for its clients',
  ERR_COMPRESSION: 'compressed data that cannot be decompressed, or a codec that is not available',
  ERR_STORAGE: 'a read, write, fsync or rename that the operating system rejected',
  ERR_TOO_MANY_FILES: 'no file descriptor is left for this process or on the machine',
  ERR_NO_SPACE: 'the disk is full, or has less free space than moldau.disk.reserve.bytes',
  ERR_LOG_CORRUPT: 'an invalid batch among the fsynced records of a log',
  ERR_LOG_OFFLINE: 'a partition whose log went offline after a failed write or fsync',
  ERR_REMOTE_STORE: 'a request that the object store rejected, or that timed out',
  ERR_REMOTE_CORRUPT: 'an object that is missing from the object store, or is not as it was written',
  ERR_OUT_OF_RANGE: 'an offset outside of the log',
  ERR_LOCKED: 'the data directory is in use by another process',
  ERR_WRONG_DIRECTORY: 'the data directory belongs to another cluster or node, or to a later version',
  ERR_CONFIG: 'a setting that cannot be used',
  ERR_USAGE: 'an argument of a command or function that cannot be used',
  ERR_NOT_CONFIRMED: 'an action that can do harm, and was not confirmed',
  ERR_CONFLICT: 'an action whose preview is outdated, or that somebody else is executing',
  ERR_UNKNOWN_NAME: 'a topic, partition, group or broker that does not exist',
  ERR_REQUEST_FAILED: 'a request to which a broker responded with an error code',
  ERR_NO_REGISTRY: 'a broker that has no schema registry, or has it turned off',
  ERR_LOCK_LOST: 'the lock on a queue job ended before the broker confirmed the acknowledgement',
  ERR_JOB_DISCARDED: 'a queue job that has failed for the last time, in a group without a dead-letter topic',
  ERR_LISTEN: 'an address on which this process cannot listen',
  ERR_NOT_LEADER: 'leadership was lost before the records were committed',
  ERR_NOT_CONTROLLER: 'this node is not the active controller',
  ERR_REFUSED: 'an address on which no process listens',
  ERR_AUTHENTICATION: 'an authentication or a TLS handshake that one side rejected',
  ERR_WRONG_PROTOCOL: "a client whose security.protocol is not the listener's",
  ERR_DISCONNECTED: 'a connection that was closed before the response',
  ERR_TIMEOUT: 'no response in time',
  ERR_CLOSED: 'the broker, the connection or the log is closing'
} as const

export type FailureCode = keyof typeof FAILURES

/** An operational failure. `code` identifies it; the message is one human-readable line. */
export class MoldauError extends Error {
  readonly code: FailureCode
  /** Declared here too, so that the types of the package compile for targets before ES2022. */
  declare cause?: unknown
  constructor(code: FailureCode, message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.name = 'MoldauError'
    this.code = code
  }
}

/** Whether an error indicates a bug. False for a MoldauError and for system errors such as ENOSPC. True for a Node.js
 *  error whose code begins with ERR_, such as ERR_ASSERTION, because Node.js uses these codes for programming
 *  mistakes. */
export function isBug(error: unknown): boolean {
  if (isFailure(error)) return false
  const code = (error as { code?: unknown } | null | undefined)?.code
  return typeof code !== 'string' || code.startsWith('ERR_')
}

/** Narrower than `isBug`: no input can make an assertion fail, whereas unforeseen input may cause a RangeError. */
export function isFailedAssertion(error: unknown): boolean {
  return (error as { code?: unknown } | null | undefined)?.code === 'ERR_ASSERTION'
}

/** True for a MoldauError with the given code. Compares the name instead of the class, because a program may have
 *  loaded this package twice. */
export function isFailure(error: unknown, code?: FailureCode): error is MoldauError {
  if (!(error instanceof Error) || error.name !== 'MoldauError') return false
  return code === undefined || (error as MoldauError).code === code
}

/** For `catch`: a MoldauError becomes null, and any other error is thrown again. */
export function ignoreFailure(error: unknown): null {
  if (!isFailure(error)) throw error
  return null
}
