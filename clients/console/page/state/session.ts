// The logged-in user. The session is fetched when the page loads, and again after each login or logout.
import { createContext } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { Session } from '../../contract/security.ts'
import { ApiError, get, SESSION_CHANGED } from './api.ts'

/** Null on a broker without security. */
export const CallerContext = createContext<Session['caller']>(null)

type State = Session | 'loading' | 'missing'

const RETRY_MS = 2000
let isPostponed = false

export function useSession(): State {
  const [state, setState] = useState<State>('loading')
  useEffect(() => {
    const load = async (): Promise<void> => {
      if (isPostponed) return
      try {
        // Retries once. If the session has expired, the first response deletes the session cookie, and the broker may
        // accept the second request without the cookie.
        setState(await get<Session>('session').catch(() => get<Session>('session')))
      } catch (error) {
        if (error instanceof ApiError && error.status === 401) setState('missing')
        else setTimeout(reload, RETRY_MS)
      }
    }
    const reload = (): void => void load()
    addEventListener(SESSION_CHANGED, reload)
    reload()
    return () => removeEventListener(SESSION_CHANGED, reload)
  }, [])
  return state
}

/** While the calling component is mounted, an expired session does not replace the page with the login form. */
export function useLoginPostponed(): void {
  useEffect(() => {
    isPostponed = true
    return () => {
      isPostponed = false
      dispatchEvent(new Event(SESSION_CHANGED))
    }
  }, [])
}
