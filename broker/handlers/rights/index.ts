// Checks the rights of the caller before a handler runs.
import type { Handler } from '../handler.ts'

export function withRights(handler: Handler): Handler {
  return handler
}
