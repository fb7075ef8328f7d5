import{a as o}from"./chunk-DDFGT4O4.js";import"./chunk-4GRIRF4L.js";import"./chunk-LC3H2VA3.js";export{o as completeProtection};
