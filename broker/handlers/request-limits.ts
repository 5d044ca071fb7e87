// Applies the limits on the size of one decoded request and of one response.
import { Cursor } from '../../protocol/cursor.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { encodeResponse, type RequestHeader } from '../../protocol/frame.ts'
import { NEEDS_MORE_MEMORY } from '../../protocol/memory-limit.ts'
import { type Api, isPresent } from '../../protocol/schema.ts'
import { ELEMENT_BYTES, type Limits } from '../limits/limits.ts'
import { errorCodeOf } from '../net/error-code.ts'
import { type Answer, DeferredRequest } from '../net/slot.ts'
import { isLater, Later } from '../runtime/later.ts'

export function elementsMaxOf(limits: Limits): number {
  return Math.floor(limits.request.maxBytes / ELEMENT_BYTES)
}

/** A cursor at the body of a request, with the limit on elements. */
export function bodyOf(frame: Buffer, header: RequestHeader, limits: Limits): Cursor {
  return new Cursor(frame, header.position, elementsMaxOf(limits))
}

/** Called if a request cannot be decoded. If it has too many elements, and its response has an error code for the whole
 *  request, returns that response. Otherwise throws, which closes the connection. */
export function refuseUndecoded(api: Api, header: RequestHeader, error: unknown, limits: Limits): Buffer[] {
  if (!isFailure(error, 'ERR_LIMIT')) throw error
  const errorMessage = limits.request.reached(
    `a ${api.name} request has more than ${elementsMaxOf(limits)} elements: send smaller requests, ${NEEDS_MORE_MEMORY}`
  )
  const { errorCode } = api.response.fields
  if (errorCode === undefined || !isPresent(errorCode, header.apiVersion)) {
    throw new MoldauError('ERR_LIMIT', errorMessage)
  }
  return encodeResponse(api, header.apiVersion, header.correlationId, { errorCode: errorCodeOf(error), errorMessage })
}

export function encodeWithinLimit(api: Api, header: RequestHeader, body: object, limits: Limits): Buffer[] {
  try {
    return encodeResponse(api, header.apiVersion, header.correlationId, body, limits.response.maxBytes)
  } catch (error) {
    throw isFailure(error, 'ERR_LIMIT') ? responseTooLarge(api, limits) : error
  }
}

function responseTooLarge(api: Api, limits: Limits): MoldauError {
  const reason = `a ${api.name} response would be too large: ask for less in one request, ${NEEDS_MORE_MEMORY}`
  return new MoldauError('ERR_LIMIT', limits.response.reached(reason))
}

/** For a handler whose response can be much larger than its request. The handler calls the returned function with the
 *  number of entries that it has added to the response. The function throws ERR_LIMIT if there are too many. */
export function entryCounter(api: Api, limits: Limits): (entries: number) => void {
  // An entry of a response has no part in the request, and is quicker to build than an element is to handle.
  let left = 4 * elementsMaxOf(limits)
  return entries => {
    const wasWithin = left >= 0
    left -= entries
    if (left < 0) throw wasWithin ? responseTooLarge(api, limits) : new MoldauError('ERR_LIMIT', 'too many entries')
  }
}

/** Calls `begin` if the answer is not ready, and the function that `begin` returns when the answer is ready. */
export function whileWaiting(answer: Answer | DeferredRequest, begin: () => () => void): Answer | DeferredRequest {
  if (!(answer instanceof DeferredRequest)) return isLater(answer) ? thenCall(answer, begin()) : answer
  const end = begin()
  return new DeferredRequest(memory => thenCall(answer.begin(memory), end), answer.holds, answer.reader)
}

function thenCall(answer: Answer, end: () => void): Answer {
  if (answer instanceof Promise) return answer.finally(end)
  if (!(answer instanceof Later)) {
    end()
    return answer
  }
  return answer.map(
    response => {
      end()
      return response
    },
    error => {
      end()
      throw error
    }
  )
}
