// For requests to one broker whose figures a page can do without.
import { isFailure } from '../../../../protocol/failure.ts'

export const OF_ONE_BROKER = { timeoutMs: 5000 }

export function nullIfFailed(error: unknown): null {
  if (isFailure(error)) return null
  throw error
}
