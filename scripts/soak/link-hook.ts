// Redirects the connections of a broker process to a proxy (link-proxy.ts). The broker does not notice this. LINK_PORTS
// contains the redirected addresses. This file is loaded before everything else (node --import).
import net from 'node:net'

const links = new Map<string, number>(Object.entries(JSON.parse(process.env.LINK_PORTS ?? '{}')))
const connect = net.Socket.prototype.connect as (...all: unknown[]) => net.Socket

// A broker makes its sockets itself, so replacing net.connect would not reach them.
net.Socket.prototype.connect = function (this: net.Socket, options: unknown, ...rest: unknown[]): net.Socket {
  // net.connect passes its arguments on as one array.
  const [given, ...more] = Array.isArray(options) ? options : [options, ...rest]
  const proxied = links.get(`${given?.host}:${given?.port}`)
  if (proxied === undefined) return connect.call(this, options, ...rest)
  return connect.call(this, { ...given, host: '127.0.0.1', port: proxied }, ...more)
}
