// The user of the page. It is fetched at the start, and again when a session has begun or ended.
import { createContext } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { Session } from '../security-contract.ts'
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
        // A refusal removes the cookie of an ended session. Without it, the broker may admit the second request.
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

/** While the component is shown, the end of the session does not replace the page with the login form. */
export function useLoginPostponed(): void {
  useEffect(() => {
    isPostponed = true
    return () => {
      isPostponed = false
      dispatchEvent(new Event(SESSION_CHANGED))
    }
  }, [])
}
