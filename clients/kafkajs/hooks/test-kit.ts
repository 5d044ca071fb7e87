// What the test kit needs from a consumer beyond its public interface. The kit has its own copy of this module.

/** The key of a method that makes a pending stop() continue without the handlers that are still running. */
export const ABANDON_HANDLERS = Symbol.for('moldau.abandon-handlers')
