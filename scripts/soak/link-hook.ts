// Redirects the connections of a broker process to a proxy (link-proxy.ts). The broker does not notice this. LINK_PORTS
// contains the redirected addresses. This file is loaded before everything else (node --import).
import net from 'node:net'

const links = new Map<string, number>(Object.entries(JSON.parse(process.env.LINK_PORTS ?? '{}')))
const connect = net.connect

net.connect = ((...args: unknown[]) => {
  const [options, ...rest] = args
  if (typeof options !== 'object' || options === null) return (connect as (...all: unknown[]) => net.Socket)(...args)
  const { host, port } = options as { host?: string; port?: number }
  const proxied = links.get(`${host}:${port}`)
  return (connect as (...all: unknown[]) => net.Socket)(
    proxied === undefined ? options : { ...options, host: '127.0.0.1', port: proxied },
    ...rest
  )
}) as typeof net.connect
