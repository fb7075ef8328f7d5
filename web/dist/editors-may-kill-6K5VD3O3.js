import{a as o}from"./chunk-T6FHFA4X.js";import"./chunk-CHIJHSOZ.js";import"./chunk-QZDF4TDV.js";export{o as letEditorsKill};
