import"./chunk-WXGSYGWB.js";
