package io.flaredb.embedded;

import io.flaredb.client.FlareDb;
import java.nio.file.Path;

/** Runs the recipe contract against an embedded store. */
class EmbeddedRecipeTest extends RecipeContract {
    @Override
    FlareDb open(Path dataDir) {
        return FlareDb.openEmbedded(dataDir, FlareDbContract.OPTIONS);
    }

    @Override
    FlareDb otherClient() {
        return db;
    }
}
