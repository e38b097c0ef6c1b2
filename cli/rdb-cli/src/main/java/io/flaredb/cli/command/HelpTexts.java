package io.flaredb.cli.command;

/** Help texts shared by several commands. */
public final class HelpTexts {
    public static final String KEY = "The key, 1 to 4096 bytes.";

    public static final String REGION = "The region ID, as shown by 'region list'.";

    private HelpTexts() {}
}
