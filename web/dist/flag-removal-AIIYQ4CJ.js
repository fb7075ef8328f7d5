import{t as o}from"./chunk-7XYBTFET.js";import"./chunk-WXGSYGWB.js";export{o as removeFlags};
