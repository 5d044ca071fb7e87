// Applies the limits on the size of one decoded request and of one response.
import { Cursor } from '../../protocol/cursor.ts'
import { isFailure, MoldauError } from '../../protocol/failure.ts'
import { encodeResponse, type RequestHeader } from '../../protocol/frame.ts'
import { ARRAY_ELEMENTS_MAX } from '../../protocol/limits.ts'
import { NEEDS_MORE_MEMORY } from '../../protocol/memory-limit.ts'
import { type Api, isPresent } from '../../protocol/schema.ts'
import { ELEMENT_BYTES, type Limits } from '../limits/limits.ts'
import { errorCodeOf } from '../net/error-code.ts'
import { type Answer, DeferredRequest } from '../net/slot.ts'
import { isLater, Later } from '../runtime/later.ts'
import type { Handler } from './base/handler.ts'

function elementsMaxOf({ api, elementsMax }: Handler, limits: Limits): number {
  // Only nodes send these, and the controller must hear about every partition.
  if (!api.listeners.includes('broker')) return ARRAY_ELEMENTS_MAX * 16
  return Math.min(elementsMax, Math.floor(limits.request.maxBytes / ELEMENT_BYTES))
}

/** A cursor at the body of a request, with the limit on elements. */
export function bodyOf(handler: Handler, frame: Buffer, header: RequestHeader, limits: Limits): Cursor {
  return new Cursor(frame, header.position, elementsMaxOf(handler, limits))
}

/** Called if a request cannot be decoded. If it has too many elements, and its response has an error code for the whole
 *  request, returns that response. Otherwise throws, which closes the connection. */
export function refuseUndecoded(handler: Handler, header: RequestHeader, error: unknown, limits: Limits): Buffer[] {
  if (!isFailure(error, 'ERR_LIMIT')) throw error
  const { api } = handler
  const errorMessage = limits.request.reached(
    `a ${api.name} request has more than ${elementsMaxOf(handler, limits)} elements: send smaller requests (docs/reference/limits.md)`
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
    if (!isFailure(error, 'ERR_LIMIT')) throw error
    const reason = `a ${api.name} response would be too large: ask for less in one request, ${NEEDS_MORE_MEMORY}`
    throw new MoldauError('ERR_LIMIT', limits.response.reached(reason))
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
