import"./chunk-F6DSIQYM.js";
