// The login form, and the name of the user in the top bar.
import { useContext, useState } from 'preact/hooks'
import { Field, inputOf, Problem, useAction } from '../components/ui.tsx'
import { request, SESSION_CHANGED } from '../state/api.ts'
import { goTo, linkTo } from '../state/router.ts'
import { CallerContext } from '../state/session.ts'

const LOGIN = linkTo(['login'])

export function LoginPage({ isOptional = false }: { isOptional?: boolean }) {
  const [name, setName] = useState('')
  const [secret, setSecret] = useState('')
  const [isToken, setToken] = useState(false)
  const { isBusy, error, run } = useAction()
  const submit = (event: Event): void => {
    event.preventDefault()
    void run(async () => {
      await request('POST', 'session', isToken ? { token: secret.trim() } : { name: name.trim(), password: secret })
      if (location.hash === LOGIN) goTo(linkTo([]))
      dispatchEvent(new Event(SESSION_CHANGED))
    })
  }
  return (
    <main class="login">
      <h1 class="brand">
        <img src="console.svg" alt="" width="28" height="28" /> Log in to moldau
      </h1>
      <p class="muted">The console has the same users and permissions as the Kafka clients of this cluster.</p>
      {!isSecureContext && (
        <p class="notice warning">This connection is not encrypted. Others on the network can read your password.</p>
      )}
      <form onSubmit={submit}>
        {!isToken && (
          <Field label="User name">
            <input
              required
              autofocus
              autocomplete="username"
              autocapitalize="none"
              value={name}
              onInput={inputOf(setName)}
            />
          </Field>
        )}
        <Field label={isToken ? 'OAuth token' : 'Password'}>
          <input required type="password" autocomplete="current-password" value={secret} onInput={inputOf(setSecret)} />
        </Field>
        {error !== null && <Problem text={error} />}
        <div class="actions">
          <button class="main" disabled={isBusy}>
            Log in
          </button>
          <button type="button" onClick={() => setToken(!isToken)}>
            {isToken ? 'Use a password' : 'Use a token'}
          </button>
          {isOptional && (
            <a class="button" href={linkTo([])}>
              Cancel
            </a>
          )}
        </div>
      </form>
    </main>
  )
}

export function Account() {
  const caller = useContext(CallerContext)
  const { isBusy, run } = useAction()
  if (caller === null) return null
  const logOut = async (): Promise<void> => {
    await request('DELETE', 'session')
    dispatchEvent(new Event(SESSION_CHANGED))
  }
  return (
    <span class="account">
      <span class="cut" title={`${caller.principal} from ${caller.clientHost}`}>
        {caller.principal.replace(/^User:/, '')}
      </span>
      {caller.knownBy === 'session' && (
        <button class="small" disabled={isBusy} onClick={() => run(logOut)}>
          Log out
        </button>
      )}
      {caller.knownBy === 'nothing' && (
        <a class="button small" href={LOGIN}>
          Log in
        </a>
      )}
    </span>
  )
}
