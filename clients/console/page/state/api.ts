// Requests to /api. While a page is visible, it reloads its data periodically. If the broker does not respond, the last
// data stays on the page, with a note.
import { useCallback, useEffect, useRef, useState } from 'preact/hooks'
import type { Failure, FilterMistake } from '../../contract/contract.ts'

/** An error response of the console's API, with the broker's message. */
export class ApiError extends Error {
  readonly status: number
  readonly mistake: FilterMistake | null

  constructor(message: string, status: number, mistake: FilterMistake | null = null) {
    super(message)
    this.status = status
    this.mistake = mistake
  }
}

/** A request that would change something has got no response, so it may have taken effect. */
class UnknownOutcome extends Error {}

/** The name of the event that is dispatched on `window` when a session begins or ends. */
export const SESSION_CHANGED = 'session-changed'

type Listener = (since: number | null) => void
const listeners = new Set<Listener>()
let lostSince: number | null = null
let responses = 0

function reached(isReached: boolean): void {
  if (isReached) responses++
  const since = isReached ? null : (lostSince ?? Date.now())
  if (since === lostSince) return
  lostSince = since
  for (const each of listeners) each(since)
}

/** The time at which the broker stopped responding. Null while it responds. */
export function useLost(): number | null {
  const [since, setSince] = useState(lostSince)
  useEffect(() => {
    listeners.add(setSince)
    return () => {
      listeners.delete(setSince)
    }
  }, [])
  return since
}

/** A request to a broker that is paused or cut off does not fail, so a slow request makes the page ask /livez. */
const SLOW_MS = 1000
let isChecking = false

async function checkAlive(): Promise<void> {
  if (isChecking) return
  isChecking = true
  const before = responses
  try {
    await fetch('livez', { cache: 'no-store', signal: AbortSignal.timeout(2 * SLOW_MS) })
    reached(true)
  } catch {
    if (responses === before) reached(false)
  }
  isChecking = false
}

/** Proxies refuse URLs of a few KiB, so a longer query is sent as the body. /api/rights takes it only in the URL. */
const PATH_LENGTH_MAX = 2000

function send(method: string, path: string, body: unknown, signal: AbortSignal | null): Promise<Response> {
  // X-Requested-With tells the broker not to trigger the browser's own password dialog.
  const headers: Record<string, string> = { 'x-requested-with': 'console' }
  const sendAs = (verb: string, to: string, content: unknown): Promise<Response> => {
    if (content !== undefined) headers['content-type'] = 'application/json'
    return fetch(`api/${to}`, { method: verb, signal, headers, body: JSON.stringify(content) })
  }
  const queryAt = path.indexOf('?')
  if (method === 'GET' && path.length > PATH_LENGTH_MAX && queryAt >= 0 && !path.startsWith('rights?')) {
    headers['x-http-method-override'] = 'GET'
    return sendAs('POST', path.slice(0, queryAt), path.slice(queryAt + 1))
  }
  return sendAs(method, path, body)
}

export async function request<T>(method: string, path: string, body?: unknown, signal?: AbortSignal): Promise<T> {
  let response: Response
  let text: string
  const watch = setInterval(() => void checkAlive(), SLOW_MS)
  try {
    response = await send(method, path, body, signal ?? null)
    text = await response.text()
  } catch (error) {
    if (signal?.aborted) throw error
    reached(false)
    throw method === 'GET' ? error : new UnknownOutcome()
  } finally {
    clearInterval(watch)
  }
  reached(true)
  if (response.status === 401 && path !== 'session') dispatchEvent(new Event(SESSION_CHANGED))
  if (response.ok) return JSON.parse(text) as T
  const { error = `the broker responded with status ${response.status}`, filter, position } = failureIn(text)
  const mistake = filter === undefined || position === undefined ? null : { error, filter, position }
  throw new ApiError(error, response.status, mistake)
}

function failureIn(text: string): Partial<Failure> {
  try {
    return { ...(JSON.parse(text) as Failure) }
  } catch {
    return {}
  }
}

export function get<T>(path: string, signal?: AbortSignal): Promise<T> {
  return request<T>('GET', path, undefined, signal)
}

/** Returns the message to show to the user for an error. `isRepeated` says that the caller sends the request again. */
export function messageOf(error: unknown, isRepeated = false): string {
  if (error instanceof ApiError) return error.message
  const once = error instanceof UnknownOutcome ? 'It may have got the request: check, then try again.' : 'Try again.'
  return `The broker does not respond. ${isRepeated ? 'The page tries again by itself.' : once}`
}

export function mistakeOf(error: unknown): FilterMistake | null {
  return error instanceof ApiError ? error.mistake : null
}

export interface Data<T> {
  /** Null until the first response. */
  readonly data: T | null
  readonly error: string | null
  /** The HTTP status of the error, if the broker has responded. */
  readonly status?: number | undefined
  readonly reload: () => void
}

/** Requests a path now, and again after each `everyMs` while the page is visible. */
export function useData<T>(path: string, everyMs: number): Data<T> {
  const [state, setState] = useState<{ path: string; data: T | null; error: string | null; status?: number }>({
    path,
    data: null,
    error: null
  })
  const [turn, setTurn] = useState(0)
  useEffect(() => {
    const stop = new AbortController()
    let timer: ReturnType<typeof setTimeout> | undefined
    const load = async (): Promise<void> => {
      clearTimeout(timer)
      try {
        const data = await get<T>(path, stop.signal)
        if (!stop.signal.aborted) setState({ path, data, error: null })
      } catch (error) {
        if (stop.signal.aborted) return
        const known = error instanceof ApiError && error.status < 500
        setState(before => ({
          path,
          data: known || before.path !== path ? null : before.data,
          error: messageOf(error, true),
          ...(error instanceof ApiError && { status: error.status })
        }))
      }
      if (!stop.signal.aborted && !document.hidden) timer = setTimeout(() => void load(), everyMs)
    }
    const onVisible = (): void => {
      if (!document.hidden) void load()
    }
    document.addEventListener('visibilitychange', onVisible)
    void load()
    return () => {
      stop.abort()
      clearTimeout(timer)
      document.removeEventListener('visibilitychange', onVisible)
    }
  }, [path, everyMs, turn])
  const reload = useCallback(() => setTurn(before => before + 1), [])
  return { data: state.path === path ? state.data : null, error: state.error, status: state.status, reload }
}

/** Like `useData`, but keeps the previous data while a new path loads. Used for lists whose filter changes. */
export function useList<T>(path: string, everyMs: number): Data<T> {
  const found = useData<T>(path, everyMs)
  const last = useRef<T | null>(null)
  if (found.data !== null) last.current = found.data
  return { ...found, data: found.data ?? last.current }
}

export function queryText(values: Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>) {
  const query = new URLSearchParams()
  for (const [name, value] of Object.entries(values)) {
    if (value === undefined || value === '' || value === false) continue
    for (const each of Array.isArray(value) ? value : [value]) query.append(name, String(each))
  }
  const text = query.toString()
  return text === '' ? '' : `?${text}`
}
