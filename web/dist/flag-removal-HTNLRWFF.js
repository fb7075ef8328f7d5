import{t as o}from"./chunk-4GRIRF4L.js";import"./chunk-LC3H2VA3.js";export{o as removeFlags};
