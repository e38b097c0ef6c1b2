package io.flaredb.cluster.contract;

import io.flaredb.client.FlareDb;
import io.flaredb.client.FlareDbOptions;
import java.nio.file.Path;

/** Runs the recipe contract against an embedded store. */
class EmbeddedRecipeTest extends RecipeContract {
    @Override
    FlareDb open(Path dataDir, FlareDbOptions options) {
        return FlareDb.openEmbedded(dataDir, options);
    }

    @Override
    FlareDb otherClient() {
        return db;
    }
}
