// Polls the replica for the data of the current route.

import { setClock } from "./format.js";
import { currentRoute, queryOf } from "./route.js";
import { storedToken, storeToken } from "./token.js";

const interval = 1000;
const longestInterval = 8000;
// A tab in the background only has to keep its title and its icon current.
const backgroundInterval = 15000;
// Each request for a topic's queues makes the replica call all of the topic's nsqds.
const queuesInterval = 5000;
const timeout = 5000;
// The replica itself may wait 5 s for the nsqds.
const queuesTimeout = 10000;

export class Poller {
  // data is the newest successful response, and route is the route that it belongs to.
  data = null;
  route = null;
  // rejection is the error with which the replica rejected the newest request, if it did.
  rejection = null;
  // failures counts the consecutive requests that got no usable response.
  failures = 0;
  // queues belongs to the topic whose page is shown. It is {topic, unanswered} or {error}, and
  // empty until the first response.
  queues = {};

  // #round is the newest request for queues: {topic, dueAt}, where dueAt is the time for the next.
  #round = null;
  #token = storedToken();
  #respondedAt = 0;
  #timer = 0;
  #request = new AbortController();
  #onChange;

  constructor(onChange) {
    this.#onChange = onChange;
  }

  get hasToken() {
    return this.#token !== "";
  }

  get dataAge() {
    return performance.now() - this.#respondedAt;
  }

  signIn(token) {
    this.#token = token;
    this.poll();
  }

  signOut() {
    storeToken("");
    this.data = null;
    this.signIn("");
  }

  // poll abandons the request in progress, sends a new one and schedules the next.
  async poll() {
    clearTimeout(this.#timer);
    this.#request.abort();
    const request = (this.#request = new AbortController());
    const route = currentRoute();
    const sentAt = performance.now();
    const signal = AbortSignal.any([request.signal, AbortSignal.timeout(timeout)]);
    const result = await this.#fetch(`cluster/overview?${queryOf(route)}`, signal).catch(() => ({}));
    if (request !== this.#request) return;

    if (result.status === 200) {
      this.data = result.body;
      this.route = route;
      this.rejection = null;
      this.failures = 0;
      this.#respondedAt = performance.now();
      setClock(this.data.now);
      storeToken(this.#token);
    } else if ([400, 401, 403].includes(result.status)) {
      this.rejection = { status: result.status, reason: result.body.reason ?? result.body.message };
      if (result.status === 401) storeToken("");
    } else {
      this.rejection = null;
      this.failures++;
    }
    if (result.status === 200 || this.rejection) this.#pollQueues();
    // Repeating a rejected request would only fill the replica's log.
    if (!this.rejection) {
      // A view that is slow to build is polled less often, so that it cannot keep a replica busy.
      const took = performance.now() - sentAt;
      const delay = Math.min(Math.max(interval * 2 ** this.failures, 20 * took), longestInterval);
      this.#timer = setTimeout(() => this.poll(), document.hidden ? backgroundInterval : delay);
    }
    this.#onChange();
  }

  // #pollQueues asks for the queues if they are due, and somebody is looking at a topic's page. The
  // other polls do not wait for it, because an nsqd may hang.
  async #pollQueues() {
    const isWanted = !this.rejection && !document.hidden && this.data.topic?.exists;
    const topic = isWanted ? this.data.topic.name : null;
    if (topic !== this.#round?.topic) [this.queues, this.#round] = [{}, null];
    if (!topic || performance.now() < this.#round?.dueAt) return;

    const round = (this.#round = { topic, dueAt: Infinity });
    const sentAt = performance.now();
    const signal = AbortSignal.timeout(queuesTimeout);
    const { status, body } = await this.#fetch(`queues?${queryOf({ topic })}`, signal).catch(() => ({}));
    if (round !== this.#round) return;
    round.dueAt = performance.now() + Math.max(queuesInterval, 5 * (performance.now() - sentAt));
    this.queues = status === 200 && body.topics?.length > 0
      ? { topic: body.topics[0], unanswered: body.unanswered }
      : { error: body?.reason ?? body?.message ?? "the replica did not report them" };
    this.#onChange();
  }

  async #fetch(url, signal) {
    const response = await fetch(url, {
      headers: this.#token ? { Authorization: `Bearer ${this.#token}` } : {},
      cache: "no-store",
      signal,
    });
    return { status: response.status, body: await response.json() };
  }
}
