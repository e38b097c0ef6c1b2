/** A modular application that embeds FlareDB. */
module host {
    requires io.flaredb.embedded;
}
