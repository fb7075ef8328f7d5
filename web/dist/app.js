import"./chunk-WI7B77XY.js";
