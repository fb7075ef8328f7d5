import{Eb as o}from"./chunk-CHIJHSOZ.js";import"./chunk-QZDF4TDV.js";export{o as Flag};
