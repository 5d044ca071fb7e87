// Loaded before the checks under Wine. Wine 8 lacks the socket option for the delay of TCP keep-alive, so a connection
// fails if its client sets that delay, as kafkajs and fetch do. The broker sets it after connecting, where
// a failure has no effect.
import { Socket } from 'node:net'

Socket.prototype.setKeepAlive = function (this: Socket) {
  return this
}
