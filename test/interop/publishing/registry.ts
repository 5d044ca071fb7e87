// An npm registry on loopback. It stores moldau's packages itself, and only downloads the others from this machine's registry.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { appendFileSync } from 'node:fs'
import { createServer, request, type Server } from 'node:http'
import { join } from 'node:path'
import { end, launch } from '../../../scripts/kafka/process.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { freePort, listen } from '../../harness/ports.ts'
import { FOR_DOWNLOADS } from '../frame/cache.ts'
import { until } from '../frame/suite.ts'
import { installed, succeed } from '../mended/tools.ts'

const VERDACCIO = 'verdaccio@6.10.4'
export const ONE_TIME_PASSWORD = '123456'

export interface Registry {
  readonly url: string
  /** The same registry, which also asks for `ONE_TIME_PASSWORD` before it stores a package. */
  readonly urlWithSecondFactor: string
  /** With these variables, npm knows no other registry, and has neither the user's cache nor the user's tokens. */
  readonly env: Record<string, string>
  /** Creates an account, and stores its token where `npm login` would. Without it, nothing can be published. */
  logIn(): Promise<void>
  stop(): void
}

export async function startRegistry(scratch: string): Promise<Registry> {
  const program = join(await installed('verdaccio', VERDACCIO), 'verdaccio/bin/verdaccio')
  const upstream = (await succeed(scratch, 'npm', ['config', 'get', 'registry'])).trim()
  const address = `127.0.0.1:${await freePort()}`
  const url = `http://${address}/`
  const rights = { access: '$all', publish: '$authenticated' }
  const config = {
    storage: './storage',
    max_body_size: '20mb',
    web: { enable: false },
    uplinks: { upstream: { url: upstream, timeout: '2m' } },
    auth: { htpasswd: { file: './htpasswd' } },
    packages: { 'moldau*': rights, '**': { ...rights, proxy: 'upstream' } },
    log: { type: 'stdout', level: 'warn' }
  }
  // Without any token, npm would refuse to publish before it has asked the registry.
  const folder = temporaryDirectory({
    'config.yaml': JSON.stringify(config),
    npmrc: `//${address}/:_authToken=expired\n`
  })
  const args = [program, '--config', join(folder, 'config.yaml'), '--listen', address]
  const child = launch(process.execPath, args, { env: FOR_DOWNLOADS, output: join(scratch, 'registry.log') })
  await until('the registry responds', 60_000, () => fetch(`${url}-/ping`).catch(() => undefined))
  const env = {
    npm_config_registry: url,
    npm_config_userconfig: join(folder, 'npmrc'),
    npm_config_cache: join(folder, 'cache'),
    npm_config_audit: 'false',
    npm_config_provenance: 'false',
    npm_config_update_notifier: 'false',
    npm_config_yes: 'true'
  }
  const front = secondFactorBefore(url)
  const frontAddress = `127.0.0.1:${await listen(front)}`
  return {
    url,
    urlWithSecondFactor: `http://${frontAddress}/`,
    env,
    async logIn() {
      const token = await tokenOfNewAccount(url)
      for (const each of [address, frontAddress])
        appendFileSync(env.npm_config_userconfig, `//${each}/:_authToken=${token}\n`)
    },
    stop() {
      front.close()
      end(child)
    }
  }
}

async function tokenOfNewAccount(url: string): Promise<string> {
  const response = await fetch(`${url}-/user/org.couchdb.user:owner`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ name: 'owner', password: randomUUID() })
  })
  assert.equal(response.status, 201)
  return ((await response.json()) as { token: string }).token
}

/** Verdaccio has no second factor. */
function secondFactorBefore(registry: string): Server {
  return createServer((incoming, response) => {
    const { method, headers, url: path } = incoming
    if (method === 'PUT' && headers['npm-otp'] !== ONE_TIME_PASSWORD) {
      incoming.resume().on('end', () => response.writeHead(401, { 'www-authenticate': 'OTP' }).end())
      return
    }
    const forwarded = request(registry, { method, headers, path }, answer => {
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers))
    })
    incoming.pipe(forwarded.on('error', error => response.destroy(error)))
  })
}
