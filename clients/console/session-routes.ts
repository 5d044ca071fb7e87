// /api/session: returns the caller, logs in, and logs out. The broker's own thread answers these requests, so a
// caller without a login never starts the thread of the console.
import type { FastifyInstance } from 'fastify'
import type { HttpContext } from '../../broker/http/server.ts'
import type { Credentials } from '../../broker/security/http/credentials.ts'
import type { Session } from './contract/security.ts'

const PATH = '/api/session'
const BODY_BYTES = 16 * 1024

export function addSessionRoutes(app: FastifyInstance, { access }: HttpContext, bootstrap: () => string): void {
  app.get(PATH, async (request, response): Promise<Session> => {
    if (access === null) return { bootstrap: bootstrap(), caller: null }
    const { principal, clientHost, knownBy } = await access.callerOf(request, response)
    return { bootstrap: bootstrap(), caller: { principal, clientHost, knownBy } }
  })
  if (access === null) return
  app.post(PATH, { bodyLimit: BODY_BYTES }, async (request, response) => {
    const credentials = credentialsIn(String(request.body))
    if (credentials === null) {
      return response.code(400).send({ error: 'send JSON with name and password, or with token', code: 'ERR_USAGE' })
    }
    await access.logIn(credentials, request, response)
    return { done: true }
  })
  app.delete(PATH, { bodyLimit: BODY_BYTES }, async (request, response) => {
    access.logOut(request, response)
    return { done: true }
  })
}

function credentialsIn(body: string): Credentials | null {
  try {
    const { name, password, token } = JSON.parse(body)
    if (typeof name === 'string' && typeof password === 'string') return { name, password }
    return typeof token === 'string' ? { token } : null
  } catch {
    // The parser's error message is dropped, because it quotes the body, which contains the password.
    return null
  }
}
