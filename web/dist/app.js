import"./chunk-GZZG5S5O.js";
