-- The lines that an order had lost by expiry when it was locked again, as JSON. Only the first entry of that request has
-- them. A retry of the request gets them in its response.
ALTER TABLE product_stock_logs ADD COLUMN lost_lines TEXT CHARACTER SET ascii NULL;
